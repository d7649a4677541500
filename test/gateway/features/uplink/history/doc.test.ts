import { expect, it } from 'vitest';
import { historyDocOf } from '../../../../../gateway/features/uplink/history/doc.ts';
import { startNode } from '../../../../support/hub.ts';

it('saves the identity of a site whose shared state is full', async () => {
  const { site } = await startNode({ sources: [], config: { state: { docsMax: 1_000 } } });
  expect(() => {
    for (let at = 0; at <= 1_000; at++) site.state.shared.write({ collection: 'filler', key: `${at}`, leaf: '=a' }, 1);
  }).toThrow('limit of 1000 documents');
  historyDocOf(site).write('=identity', { installation: 'a' });
  await site.state.shared.flushed(10_000);
  expect(historyDocOf(site).read('=identity')).toEqual({ installation: 'a' });
});

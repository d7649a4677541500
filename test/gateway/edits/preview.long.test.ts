import { expect, it, vi } from 'vitest';
import { ALL_TIME } from '../../../core/history/index.ts';
import { previewDeletion } from '../../../gateway/edits/preview.ts';
import { HOUR_MS, historyStore, point, START_MS } from './history-store.ts';

it('tests a condition only on the readings around the values that meet it', async () => {
  const { client } = await historyStore();
  await client.write(Array.from({ length: 2_000 }, (_, t) => point('a', t * HOUR_MS, { t })));
  const query = vi.spyOn(client, 'query');
  const all = {
    kind: 'delete' as const,
    summary: '',
    atMs: 0,
    devices: ['a'],
    ...ALL_TIME,
    toMs: START_MS + 1_999 * HOUR_MS,
  };
  for (const [selection, samples] of [
    [{ value: 702 }, ['702']],
    [{ value: 703 }, ['703']],
    [{ below: 2 }, ['0', '1']],
    [{ above: 1_997 }, ['1998']],
    [{ above: 5_000 }, undefined],
    [{ value: 0, toMs: 0 }, undefined],
  ] as const) {
    const { matches } = await previewDeletion(client, 'test', { ...all, ...selection });
    expect(matches).toMatchObject(samples ? [{ count: samples.length, samples }] : []);
    const [counting = ''] = query.mock.calls.findLast(([text]) => text.startsWith('SELECT count("t")')) ?? [];
    const [tested] = await client.query(counting.replace(/ AND \(.*/, ''));
    expect(tested?.values[0]?.[1] ?? 0).toBeLessThanOrEqual(10);
  }
});

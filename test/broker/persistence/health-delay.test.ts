import { expect, it } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { openStore } from '../support/store.ts';

it('holds health reports until the next write or a short delay, and keeps their order', async () => {
  const clock = new VirtualClock();
  const store = await openStore(undefined, undefined, undefined, { clock });
  const publish = async (topic: string): Promise<number> => {
    const message = { topic, payload: Buffer.from('{}'), qos: 0, retain: true, stampMs: 1, origin: 'b1' } as const;
    return (await store.commit({ kind: 'publish', ...message })).position;
  };
  const first = store.log.nextPosition;
  const reports = [publish('mesh/v1/home/b1/health'), publish('mesh/v1/home/g1/health')];
  expect(store.queue.isIdle).toBe(true);
  expect(await Promise.all([...reports, publish('other')])).toEqual([first, first + 1, first + 2]);
  const last = publish('mesh/v1/home/b1/health');
  clock.advance(50);
  expect(await last).toBe(first + 3);
});

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { linkCounters } from '../../../../broker/federation/limits.ts';
import { LinkFilters } from '../../../../broker/federation/link-filters.ts';
import type { FederationPort } from '../../../../broker/federation/port.ts';
import { Inflow } from '../../../../broker/federation/stream/index.ts';

it('holds no references to processed frames', async () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc') as () => void;
  // Resets the V8 flag, or later test files in this worker would miss the compile cache.
  setFlagsFromString('--no-expose-gc');
  let until = 0;
  const port = { brokerId: 'b', accept: async () => {}, acceptedUntil: () => until } as unknown as FederationPort;
  const inflow = new Inflow({ port, incarnationOf: () => 'i', acknowledge: () => {} });
  const [filters, counters] = [new LinkFilters({}), linkCounters()];
  const take = async (frames: number): Promise<number> => {
    for (let each = 0; each < frames; each++) {
      const start = until++;
      const place = { start, until, destinations: [{ node: 'b', from: start }] };
      const frame = { origin: 'a', incarnation: 'i', hopsLeft: 1, isVolatile: false, ...place, messages: [] };
      await inflow.onFrame(frame, 0, filters, counters);
    }
    await inflow.settled();
    collectGarbage();
    return process.memoryUsage().heapUsed;
  };
  const before = await take(10_000);
  expect((await take(200_000)) - before).toBeLessThan(5_000_000);
});

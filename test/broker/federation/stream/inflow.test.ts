import { expect, it } from 'vitest';
import { linkCounters } from '../../../../broker/federation/limits.ts';
import type { LinkFilters } from '../../../../broker/federation/link-filters.ts';
import type { FederationPort } from '../../../../broker/federation/port.ts';
import { Inflow } from '../../../../broker/federation/stream/index.ts';

it("continues a refused stream after a stand-in has brought records from the origin's journal", async () => {
  let [accepted, isCutOff] = [10, true];
  const port = {
    brokerId: 'b',
    acceptedUntil: () => accepted,
    async accept(_, { until }) {
      if (isCutOff) throw new Error('cut off');
      accepted = until;
    },
  } satisfies Partial<FederationPort> as unknown as FederationPort;
  const rewinds: number[] = [];
  const inflow = new Inflow({
    port,
    incarnationOf: () => 'i',
    acknowledge: (_origin, _incarnation, until, isRewind) => isRewind && rewinds.push(until),
  });
  const send = (start: number, until: number) => {
    const header = { origin: 'a', incarnation: 'i', hopsLeft: 1, isVolatile: false };
    const frame = { ...header, start, until, destinations: [{ node: 'b', from: start }], messages: [] };
    return inflow.onFrame(frame, 0, {} as LinkFilters, linkCounters());
  };
  await send(10, 15);
  [accepted, isCutOff] = [20, false];
  await send(20, 25);
  expect(rewinds).toEqual([10, 20]);
  await send(20, 25);
  expect(accepted).toBe(25);
});

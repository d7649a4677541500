import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { awaitDrained } from '../../../../cli/commands/serve/drained.ts';
import type { MeshStatus } from '../../../../cli/offline/status/status.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';

const DRAINED = {
  queued: 0,
  journal: 'up',
  behind: 0,
  hub: 0,
  unsent: 0,
  link: 0,
  lag: 0,
  applied: 9,
  role: 'leader',
  down: false,
};

function statusOf(mesh: typeof DRAINED): MeshStatus {
  const { queued, journal, behind, hub, unsent, link, lag, applied, role, down } = mesh;
  const origins = [
    { broker: 'broker-1', state: 'up', counts: { queued: 0 } },
    { broker: 'broker-2', state: journal, counts: { queued } },
  ];
  return {
    brokersDown: [],
    gatewaysDown: down ? [{ id: 'gateway-3', reason: 'refused' }] : [],
    brokers: [
      { id: 'broker-1', bridges: [] },
      { id: 'broker-2', links: [{ peer: 'broker-1', state: 'up', backlogMessages: link }] },
    ],
    gateways: [
      { delivery: { origins }, agreement: { driver: 'raft', applied } },
      {
        buffer: { readings: 0 },
        stores: [{ behind: 0 }, { behind }],
        alerts: { unsent },
        uplink: { readings: { backlog: hub } },
        state: { peers: [{ name: 'gateway-1', lag }] },
        agreement: { role, commit: 9, members: [] },
      },
    ],
  } as unknown as MeshStatus;
}

/** Polls every 10 s of virtual time. */
async function outcomeOf(change: () => Partial<typeof DRAINED>): Promise<string | undefined> {
  const clock = new VirtualClock();
  const outcome = awaitDrained(async () => statusOf({ ...DRAINED, ...change() }), clock);
  while ((await Promise.race([outcome, setImmediate('waiting')])) === 'waiting') clock.advance(10_000);
  return outcome;
}

it.each([
  [{ queued: 1 }, 'still queued'],
  [{ journal: 'unreachable' }, 'still queued'],
  [{ behind: 1 }, 'a store lacks'],
  [{ hub: 1 }, 'the hub lacks'],
  [{ unsent: 1 }, 'alerts'],
  [{ link: 1 }, 'broker-1 lacks'],
  [{ lag: 1 }, 'shared state'],
  [{ applied: 8 }, 'KV store'],
  [{ role: 'candidate' }, 'KV store'],
  [{ down: true }, 'gateway-3 is down'],
])('names the obstacle of a mesh that stays at %j', async (change, obstacle) => {
  expect(await outcomeOf(() => change)).toContain(obstacle);
});

it('waits for as long as a backlog shrinks', async () => {
  let queued = 100;
  expect(await outcomeOf(() => ({ queued: --queued }))).toBeUndefined();
  expect(queued).toBe(0);
});

import { once } from 'node:events';
import { setImmediate as turn } from 'node:timers/promises';
import { pino } from 'pino';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { beginAuditLog } from '../../../../gateway/cluster/audit-log/index.ts';
import { doneKey } from '../../../../gateway/cluster/transactions/core/index.ts';
import { Recovery } from '../../../../gateway/cluster/transactions/recovery.ts';
import { NOTES_PREFIX } from '../../../../gateway/devices/desired-config/index.ts';
import { AuditNotes } from '../../../../gateway/devices/multi-site/audit-notes.ts';
import { createRollout } from '../../../../gateway/devices/rollouts/records.ts';
import { RolloutRunner } from '../../../../gateway/devices/rollouts/runner.ts';
import { MapReconciler, reportKey, weightKey } from '../../../../gateway/pipeline/shards/index.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';
import { currentMap, TestSuspicions } from '../../pipeline/shards/support.ts';

const POLL_MS = 1_000;
const PLAN = {
  name: 'shim',
  version: 7,
  devices: ['home/d'],
  waves: [1],
  failingMax: 0,
  patienceMs: 1e6,
  by: 'ann',
  startedAtMs: 1,
};
const POLLERS = ['rollouts', 'notes', 'recovery', 'map'] as const;

/** Starts a poller on the leader, and lets it become idle. Watches stay silent, so that only polls notice a change. */
async function setUp(name: (typeof POLLERS)[number], hasReplica = true) {
  const [store, clock] = [new MemorySite(), new VirtualClock()];
  const group = {
    ...memoryCoordinator(store),
    async *watch(_range: unknown, { signal }: { signal: AbortSignal }) {
      await once(signal, 'abort');
      yield* [];
    },
  };
  if (hasReplica) Object.defineProperty(group, 'localRevision', { get: () => store.revision });
  const range = vi.spyOn(group, 'range');
  const options = {
    group,
    clock,
    author: { name: 'root', key: createSigningKey() },
    random: seededRandom(name),
    log: pino({ level: 'silent' }),
    scope: 'home',
    onLeadership(listener: (token: number) => void) {
      listener(1);
      return () => {};
    },
  };
  await beginAuditLog(options);
  const poller = {
    rollouts: new RolloutRunner({
      ...options,
      sites: { rollOut: vi.fn() },
      addresses: vi.fn(),
      outcomeOf: vi.fn(),
      isOffline: vi.fn(),
    }),
    notes: new AuditNotes(options),
    recovery: new Recovery({
      ...options,
      site: 'home',
      sites: new Map([['home', group]]),
      sweepEveryMs: POLL_MS,
      onTrouble: vi.fn(),
    }),
    map: new MapReconciler({ ...options, suspicions: new TestSuspicions(), balanceMs: POLL_MS }),
  }[name];
  if (poller instanceof MapReconciler) poller.setMembers(['g1', 'g2']);
  poller.start();
  onTestFinished(() => poller.stop());
  /** Returns, for each of the next intervals, whether the KV store was read. */
  const polls = async (count: number): Promise<boolean[]> => {
    const reads: boolean[] = [];
    while (reads.length < count) {
      range.mockClear();
      clock.advance(POLL_MS);
      await turn();
      reads.push(range.mock.calls.length > 0);
    }
    return reads;
  };
  const put = (key: string, value: unknown = {}) =>
    store.transact({ compare: [], success: [{ op: 'put', key, value: JSON.stringify(value) }], failure: [] });
  await polls(3);
  return { store, group, range, polls, put };
}

describe.each(POLLERS)('the poll of the %s', (name) => {
  it('is skipped until the revision changes', async () => {
    const { polls, put } = await setUp(name);
    expect(await polls(2)).toEqual([false, false]);
    put('other');
    expect(await polls(2)).toEqual([true, false]);
  });

  it('is repeated after a failed read, and after a change during the read', async () => {
    const { store, range, polls, put } = await setUp(name);
    put('other');
    range.mockRejectedValueOnce(new Error('no quorum')).mockImplementationOnce(async (keys) => {
      const result = await memoryCoordinator(store).range(keys);
      put('other');
      return result;
    });
    expect(await polls(4)).toEqual([true, true, true, false]);
  });

  it('is repeated while work remains at the same revision', async () => {
    const { group, polls, put } = await setUp(name);
    await createRollout(group, PLAN);
    put(`${NOTES_PREFIX}a`);
    put(doneKey('a'));
    put(weightKey('g1'), 2);
    vi.spyOn(group, 'transaction').mockRejectedValue(new Error('no quorum'));
    expect(await polls(3)).toEqual([true, true, true]);
  });

  it('is never skipped without a local replica', async () => {
    const { polls } = await setUp(name, false);
    expect(await polls(2)).toEqual([true, true]);
  });
});

it('counts load checks at an unchanged revision, so that a later overload ends as soon as the first', async () => {
  const { group, polls, put } = await setUp('map');
  const factorAfter = async (checks: number, loopLagMs: number, gateway = 'g1') => {
    const load = { readingsPerS: 0, bufferBytes: 0, bufferBytesMax: 1, loopLagMs };
    put(reportKey(gateway), { epoch: 1, ready: [], load });
    await polls(checks);
    return (await currentMap(group))?.weights?.[gateway]?.factor ?? 1;
  };
  await factorAfter(1, 0, 'g2');
  for (let overloads = 0; overloads < 2; overloads++) {
    expect([await factorAfter(3, 500), await factorAfter(12, 0)]).toEqual([0.9, 1]);
    expect((await polls(7)).at(-1)).toBe(false);
  }
});

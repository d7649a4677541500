import { pino } from 'pino';
import { expect, test } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { beginAuditLog } from '../../../../gateway/cluster/audit-log/index.ts';
import { type SiteGroup, Transactor } from '../../../../gateway/cluster/transactions/index.ts';
import { desiredIn, desiredKey, Fleet } from '../../../../gateway/devices/desired-config/index.ts';
import { rollOut } from '../../../../gateway/devices/multi-site/roll-out.ts';
import { createRollout, readRollouts } from '../../../../gateway/devices/rollouts/records.ts';
import { RolloutRunner } from '../../../../gateway/devices/rollouts/runner.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';
import { advance } from '../../cluster/coordination/memory-cluster.ts';

test('a roll-out reaches devices of another site that already have a large desired config', async () => {
  const clock = new VirtualClock();
  const random = seededRandom(1);
  const log = pino({ level: 'silent' });
  const [ownStore, otherStore] = [new MemoryStore(clock), new MemoryStore(clock)];
  const [group, other] = [new MemoryCoordinator(ownStore), new MemoryCoordinator(otherStore)];
  const names = Array.from({ length: 50 }, (_, at) => `pump-${at}`);
  const value = JSON.stringify({ version: 1, settings: { notes: 'x'.repeat(6_000) } });
  for (const name of names) await other.put(desiredKey('other', name), value);
  const author = { name: 'root', key: createSigningKey() };
  await beginAuditLog({ group, clock, author });
  await createRollout(group, {
    name: 'shim',
    version: 2,
    devices: names.map((name) => `other/${name}`),
    waves: [50],
    failingMax: 0,
    patienceMs: 60_000,
    by: 'ann',
    startedAtMs: 1,
  });
  const sites = new Map<string, SiteGroup>([
    ['own', group],
    ['other', other],
  ]);
  const transactor = new Transactor({ sites, decision: 'two-phase', clock, random });
  const fleet = new Fleet({ site: 'own', group, clock, random });
  const { signal } = new AbortController();
  const shared = { ownSite: 'own', group, fleet, author, sites, transactor, clock, random, signal };
  const runner = new RolloutRunner({
    group,
    clock,
    log,
    scope: 'own',
    addresses: async () => ['http://other:8181'],
    outcomeOf: () => ({ is: 'waiting' }),
    isOffline: () => false,
    sites: { rollOut: (changes, by, guard) => rollOut({ ...shared, by, guard }, changes) },
    onLeadership: (listener) => {
      listener(1);
      return () => {};
    },
  });
  runner.start();
  await advance(clock, 20_000);
  const desired = (await other.range({ prefix: desiredKey('other', '') })).keyValues.map(desiredIn);
  expect(desired.filter((one) => one?.settings['release'] !== undefined)).toHaveLength(50);
  expect((await readRollouts(group))[0]?.progress.phase).toBe('watching');
  const stopped = runner.stop();
  await advance(clock, 2_000);
  await stopped;
  ownStore.stop();
  otherStore.stop();
});

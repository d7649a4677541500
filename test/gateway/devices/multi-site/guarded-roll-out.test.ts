import { expect, test } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { codeOf, LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { delay } from '../../../../core/base/time/index.ts';
import { beginAuditLog } from '../../../../gateway/cluster/audit-log/index.ts';
import {
  preparedKey,
  Recovery,
  readCommitted,
  type SiteGroup,
  Transactor,
} from '../../../../gateway/cluster/transactions/index.ts';
import { Fleet, unchanged } from '../../../../gateway/devices/desired-config/index.ts';
import { rollOut } from '../../../../gateway/devices/multi-site/roll-out.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';
import { SteppedClock } from '../../../support/stepped-clock.ts';

const LIMITS = { prepareWithinMs: 300, finishWithinMs: 600, requestTimeoutMs: 100, decideWithinMs: 700 };
const PROGRESS = 'lattice/rollouts/pump-1/progress';

test('a roll-out to another site can be halted though that site goes offline midway', async () => {
  const clock = new SteppedClock();
  const random = seededRandom(1);
  const own = new MemorySite();
  const other = new MemorySite();
  const hasPrepared = (site: MemorySite): boolean => site.range({ prefix: preparedKey('') }).length > 0;
  let isGone = false;
  const group = memoryCoordinator(own);
  const remote = memoryCoordinator(other, () => {
    // The site goes down after both have voted, before the decision.
    isGone ||= hasPrepared(own) && hasPrepared(other);
    if (isGone) throw new LatticeError('COORDINATION_UNAVAILABLE', 'The site is away.');
  });
  const sites = new Map<string, SiteGroup>([
    ['own', group],
    ['other', remote],
  ]);
  const author = { name: 'root', key: createSigningKey() };
  await beginAuditLog({ group, clock, author });
  await group.transaction({ compare: [], success: [{ op: 'put', key: PROGRESS, value: 'telling' }], failure: [] });
  const guard = [unchanged(PROGRESS, await group.get(PROGRESS))];
  const transactor = new Transactor({ sites, decision: 'two-phase', clock, random, limits: LIMITS });
  const fleet = new Fleet({ site: 'own', group: { ...group, watch: () => expect.fail() }, clock, random });
  const { signal } = new AbortController();
  const options = { ownSite: 'own', group, fleet, author, guard, sites, transactor, clock, random, signal };
  await rollOut(options, [{ site: 'other', device: 'pump', settings: { mode: 'eco' } }]).catch(codeOf);
  expect(isGone).toBe(true);
  const recovery = new Recovery({ site: 'own', sites, clock, random, ...LIMITS, onTrouble: () => {} });
  for (let round = 0; round < 3; round++) {
    await recovery.sweep();
    await delay(clock, 400);
  }
  // The progress key must be unlocked by now, because halting a rollout has to write it.
  expect(await readCommitted(group, [PROGRESS]).then(() => 'free', codeOf)).toBe('free');
});

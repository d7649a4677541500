import { expect, test } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { codeOf, LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { auditLogLines, beginAuditLog } from '../../../../gateway/cluster/audit-log/index.ts';
import { type SiteGroup, Transactor } from '../../../../gateway/cluster/transactions/index.ts';
import { Fleet } from '../../../../gateway/devices/desired-config/index.ts';
import { rollOut } from '../../../../gateway/devices/multi-site/roll-out.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';

async function twoSites() {
  const random = seededRandom(1);
  const clock = new VirtualClock();
  const group = memoryCoordinator(new MemorySite());
  let isAway = false;
  const other = memoryCoordinator(new MemorySite(), () => {
    if (isAway) throw new LatticeError('COORDINATION_UNAVAILABLE', 'The site is away.');
  });
  const sites = new Map<string, SiteGroup>([
    ['own', group],
    ['other', other],
  ]);
  const author = { name: 'root', key: createSigningKey() };
  await beginAuditLog({ group, clock, author });
  const transactor = new Transactor({ sites, decision: 'two-phase', clock, random });
  const fleet = new Fleet({ site: 'own', group: { ...group, watch: () => expect.fail() }, clock, random });
  const { signal } = new AbortController();
  const options = { ownSite: 'own', group, fleet, author, sites, transactor, clock, random, signal };
  return {
    goAway: () => {
      isAway = true;
    },
    /** Resolves with 'made' or an error code. */
    async rollOut(): Promise<string> {
      const changes = [...sites.keys()].map((site) => ({ site, device: 'pump', settings: { release: 'shim@1' } }));
      let end: string | undefined;
      void rollOut(options, changes).then(
        () => {
          end = 'made';
        },
        (error) => {
          end = codeOf(error);
        },
      );
      while (end === undefined) {
        await new Promise(setImmediate);
        clock.advance(100);
      }
      return end;
    },
    async entries(): Promise<number> {
      let count = 0;
      for await (const _ of auditLogLines(group)) count++;
      return count;
    },
  };
}

test('a roll-out retried while a site is offline does not fill the audit log', async () => {
  const { goAway, rollOut, entries } = await twoSites();
  goAway();
  // The rollout runner retries like this every few seconds while the site is down.
  for (let attempt = 0; attempt < 5; attempt++) expect(await rollOut()).toBe('TRANSACTION_ABORTED');
  expect(await entries()).toBe(1);
});

test('a roll-out that no longer changes anything is not audited again', async () => {
  const { rollOut, entries } = await twoSites();
  for (let attempt = 0; attempt < 5; attempt++) expect(await rollOut()).toBe('made');
  expect(await entries()).toBe(2);
});

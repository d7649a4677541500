import { codeOf, LatticeError, messageOf, otherSiteAdvice } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { backoffMs, type Clock, delay } from '../../../core/base/time/index.ts';
import type { RolledOut } from '../../../core/operations/desired-state.ts';
import { type AuditAuthor, type AuditLogOptions, auditedTransaction } from '../../cluster/audit-log/index.ts';
import type { Compare } from '../../cluster/coordination/index.ts';
import {
  randomId,
  readCommitted,
  type SiteChange,
  type SiteGroup,
  type Transactor,
} from '../../cluster/transactions/index.ts';
import {
  ASK_DESIRED,
  type DeviceChange,
  desiredIn,
  desiredKey,
  type Fleet,
  nextDesired,
  unchanged,
} from '../desired-config/index.ts';
import { leaveNote } from './audit-notes.ts';

export interface RollOutOptions {
  ownSite: string;
  /** The local site's KV store, desired state and audit author. */
  group: AuditLogOptions['group'];
  fleet: Pick<Fleet, 'change'>;
  author: AuditAuthor;
  by?: string | undefined;
  /** Preconditions at the local site. */
  guard?: readonly Compare[] | undefined;
  sites: ReadonlyMap<string, SiteGroup>;
  transactor: Transactor;
  clock: Clock;
  random: Random;
  signal: AbortSignal;
}

/** How long conflicts are retried. Shorter than the vote timeout, so that an unreachable site causes no retry. */
const RETRY_WITHIN_MS = 3_000;

/**
 * Changes device settings at several sites, atomically and serializably. Rejects with TRANSACTION_ABORTED, TRANSACTION_IN_DOUBT,
 * COORDINATION_REJECTED or an audit log error.
 *
 * A local change is one transaction with its audit entry. A multi-site change is audited first, once all sites are reachable:
 * including the entry would lock the audit log, and so block shard moves, until all sites have voted. Each site audits the commit
 * later (see audit-notes.ts).
 */
export async function rollOut(options: RollOutOptions, changes: readonly DeviceChange[]): Promise<RolledOut> {
  const { ownSite, sites } = options;
  const names = new Set(changes.map(({ site }) => site));
  if (names.size === 1 && names.has(ownSite)) return atOwnSite(options, changes);
  for (const site of names) groupOf(sites, site);
  return overSites(options, changes);
}

async function enter({ group, author, by, clock }: RollOutOptions, changes: readonly DeviceChange[]): Promise<void> {
  const details = {
    changes: changes.map((change) => ({ ...change })),
    sites: [...new Set(changes.map(({ site }) => site))],
    ...(by === undefined ? {} : { by }),
  };
  await auditedTransaction({ group, clock, author }, { act: ASK_DESIRED, details });
}

async function atOwnSite(
  { ownSite, fleet, author, by, guard = [] }: RollOutOptions,
  changes: readonly DeviceChange[],
): Promise<RolledOut> {
  const made = await fleet.change(author, changes, { guard, ...(by === undefined ? {} : { by }) });
  return {
    devices: changes.map(({ device }, at) => ({ site: ownSite, device, version: made[at]?.version ?? 0 })),
    pendingSites: [],
  };
}

async function overSites(options: RollOutOptions, changes: readonly DeviceChange[]): Promise<RolledOut> {
  const { transactor, clock, random, signal, ownSite, guard = [] } = options;
  const bySite = Map.groupBy(ownSiteFirst(changes, ownSite), ({ site }) => site);
  let retryUntilMs = clock.monotonicMs() + RETRY_WITHIN_MS;
  let isEntered = false;
  for (let attempt = 0; ; attempt++) {
    try {
      const nowMs = clock.wallMs();
      const planned = await Promise.all([...bySite].map(([site, devices]) => plan(options, site, devices, nowMs)));
      const devices = planned.flatMap((one) => one.devices);
      if (planned.every(({ change: { operations } }) => operations.length === 0)) return { devices, pendingSites: [] };
      if (!isEntered) {
        // Writes the audit entry only after all sites have responded: a rollout retries while a site is down, and would flood the
        // log.
        await enter(options, changes);
        isEntered = true;
        retryUntilMs = clock.monotonicMs() + RETRY_WITHIN_MS;
      }
      // With preconditions (`guard`), the local site goes first and so decides the commit: their keys must not stay locked
      // awaiting another site.
      const change = new Map<string, SiteChange>(guard.length > 0 ? [[ownSite, { operations: [] }]] : []);
      for (const { site, change: one } of planned) change.set(site, one);
      if (guard.length > 0) {
        const { compare = [], operations } = change.get(ownSite) ?? { operations: [] };
        change.set(ownSite, { compare: [...guard, ...compare], operations });
      }
      const { id, pendingSites } = await transactor.commit(change, signal);
      return { id, pendingSites, devices };
    } catch (error) {
      const mayPass = codeOf(error) === 'TRANSACTION_ABORTED' && clock.monotonicMs() < retryUntilMs;
      if (!mayPass || signal.aborted) throw error;
      await delay(clock, backoffMs(attempt, random, { firstMs: 20, lastMs: 500 }), signal);
    }
  }
}

async function plan(
  { sites, signal, ownSite, author, by, random }: RollOutOptions,
  site: string,
  changes: readonly DeviceChange[],
  nowMs: number,
): Promise<{ site: string; change: SiteChange; devices: RolledOut['devices'] }> {
  const group = groupOf(sites, site);
  const keys = changes.map(({ device }) => desiredKey(site, device));
  const found = await readCommitted(group, keys, { signal }).catch((cause: unknown) => {
    throw new LatticeError('TRANSACTION_ABORTED', `${site} cannot be read: ${messageOf(cause)}`, { cause });
  });
  const planned = changes.map(({ device, settings }, at) => {
    const before = desiredIn(found[at]);
    const after = nextDesired(before, settings, { nowMs });
    return {
      site,
      device,
      settings,
      version: after?.version ?? 0,
      key: keys[at] as string,
      after,
      isNew: after !== before,
    };
  });
  const made = planned.filter(({ isNew }) => isNew);
  const note = {
    from: { site: ownSite, gateway: author.name },
    ...(by === undefined ? {} : { by }),
    changes: made.map(({ device, settings, version }) => ({ site, device, settings, version })),
  };
  return {
    site,
    devices: planned.map(({ device, version }) => ({ site, device, version })),
    change: {
      compare: keys.map((key, at) => unchanged(key, found[at])),
      operations: [
        ...made.map(({ key, after }) => ({ op: 'put', key, value: JSON.stringify(after) }) as const),
        ...(made.length === 0 ? [] : [leaveNote(randomId(random), note)]),
      ],
    },
  };
}

/** Sorts the local site's changes first, since the first site decides a two-phase commit. */
function ownSiteFirst(changes: readonly DeviceChange[], ownSite: string): DeviceChange[] {
  return changes.toSorted((a, b) => Number(b.site === ownSite) - Number(a.site === ownSite));
}

function groupOf(sites: ReadonlyMap<string, SiteGroup>, site: string): SiteGroup {
  const group = sites.get(site);
  if (group === undefined)
    throw new LatticeError('COORDINATION_REJECTED', `Unknown site ${site}. ${otherSiteAdvice(site)}`);
  return group;
}

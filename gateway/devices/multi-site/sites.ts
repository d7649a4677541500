import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf, otherSiteAdvice } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { FleetStatus, RolledOut } from '../../../core/operations/desired-state.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { AuditAuthor } from '../../cluster/audit-log/index.ts';
import type { Compare, Coordinator } from '../../cluster/coordination/index.ts';
import {
  Recovery,
  readCommitted,
  type SiteGroup,
  Transactor,
  type TransactorLimits,
} from '../../cluster/transactions/index.ts';
import type { PeerId, Transport } from '../../cluster/transport/index.ts';
import { Rpc } from '../../cluster/transport/rpc/index.ts';
import { type Desired, type DeviceChange, desiredIn, desiredKey, Fleet } from '../desired-config/index.ts';
import { AuditNotes } from './audit-notes.ts';
import { sitesStatus } from './fleet-status.ts';
import { RemoteSite } from './remote-site.ts';
import { rollOut } from './roll-out.ts';
import { serveSite } from './site-server.ts';

export interface OtherSite {
  site: string;
  /** A secret that the two sites share only for this link. */
  linkKey: string;
  gateways: { name: string; host: string; port: number }[];
}

export interface SitesOptions {
  /** This site's name. */
  site: string;
  group: Coordinator;
  author: AuditAuthor;
  onLeadership: (listener: (fencingToken: number | undefined) => void) => () => void;
  decision: 'two-phase' | 'paxos';
  others: readonly OtherSite[];
  transport: Transport;
  clock: Clock;
  random: Random;
  log: Logger;
  limits?: Partial<TransactorLimits> & { sweepEveryMs?: number; retainMs?: number };
}

const STATUS_TIMEOUT_MS = 2_000;
const PROBLEMS_MAX = 10;

/** Coordinates and serves multi-site transactions. On the leader, it also recovers abandoned ones. */
export class Sites {
  readonly #options: SitesOptions;
  readonly #groups: ReadonlyMap<string, SiteGroup>;
  readonly #transactor: Transactor;
  readonly #stopped = new AbortController();
  readonly #stops: (() => void)[] = [];
  #recovery: Recovery | undefined;
  #notes: AuditNotes | undefined;
  /** Resolves when the previous leadership's tasks have stopped. */
  #ending: Promise<void> = Promise.resolve();

  /** The transport must be started. */
  constructor(options: SitesOptions) {
    this.#options = options;
    this.#groups = new Map<string, SiteGroup>([[options.site, options.group], ...this.#remoteSites()]);
    const { decision, clock, random, limits } = options;
    this.#transactor = new Transactor({
      sites: this.#groups,
      decision,
      clock,
      random: random.fork('transactions'),
      ...(limits === undefined ? {} : { limits }),
    });
  }

  start(): void {
    this.#stops.push(this.#options.onLeadership((token) => this.#onLeadership(token)));
  }

  /** Idempotent. Abandons transactions in flight to recovery. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    for (const stop of this.#stops.splice(0).reverse()) stop();
    this.#onLeadership(undefined);
    await this.#ending;
  }

  /** The KV stores of all sites, the local one first. */
  get groups(): ReadonlyMap<string, SiteGroup> {
    return this.#groups;
  }

  get transactor(): Transactor {
    return this.#transactor;
  }

  /** `by` is the requesting user. `guard` holds preconditions at this site. */
  rollOut(changes: readonly DeviceChange[], by?: string, guard?: readonly Compare[]): Promise<RolledOut> {
    const { site, group, author, clock, random } = this.#options;
    return rollOut(
      {
        ownSite: site,
        group,
        author,
        by,
        guard,
        fleet: new Fleet({ site, group, clock, random }),
        sites: this.#groups,
        transactor: this.#transactor,
        clock,
        random,
        signal: this.#stopped.signal,
      },
      changes,
    );
  }

  /** Rejects with TRANSACTION_IN_DOUBT during a change, COORDINATION_REJECTED for an unknown site, or a KV store error. */
  async desired(site: string, device: string): Promise<Desired | undefined> {
    const group = this.#groups.get(site);
    if (group === undefined)
      throw new LatticeError('COORDINATION_REJECTED', `Unknown site ${site}. ${otherSiteAdvice(site)}`);
    const [found] = await readCommitted(group, [desiredKey(site, device)], { signal: this.#stopped.signal });
    return desiredIn(found);
  }

  /** Reports the transactions that are stuck in the prepared state. Only the leader knows of them. */
  problems(): Finding[] {
    return (this.#recovery?.overdue ?? [])
      .slice(0, PROBLEMS_MAX)
      .map(({ id, sites }) =>
        findingOf('TRANSACTION_IN_DOUBT', { transaction: id }, { sites: sites.join(', ') || 'sites' }),
      );
  }

  async status(): Promise<FleetStatus> {
    const options = { timeoutMs: STATUS_TIMEOUT_MS, signal: this.#stopped.signal };
    const recovery = this.#recovery?.counters;
    return {
      decision: this.#options.decision,
      ...(await sitesStatus(this.#groups, options)),
      ...(recovery === undefined ? {} : { recovery: { ...recovery } }),
    };
  }

  #remoteSites(): [string, SiteGroup][] {
    const { transport, others, clock, random, log, group } = this.#options;
    if (others.length === 0) return [];
    const rpc = new Rpc({ transport, clock, random: random.fork('calls'), log });
    const callers = new Set<PeerId>();
    const groups = others.map(({ site, linkKey, gateways }): [string, SiteGroup] => {
      const peers = gateways.map((gateway) => transport.setPeer({ ...gateway, site, siteKey: linkKey }));
      for (const peer of peers) callers.add(peer);
      const remote = random.fork(`site ${site}`);
      return [site, new RemoteSite({ site, gateways: peers, transport, rpc, clock, random: remote })];
    });
    this.#stops.push(() => rpc.stop(), serveSite(rpc, group, callers));
    return groups;
  }

  #onLeadership(token: number | undefined): void {
    this.#ending = Promise.all([this.#ending, this.#recovery?.stop(), this.#notes?.stop()]).then(() => {});
    this.#recovery = undefined;
    this.#notes = undefined;
    if (token === undefined || this.#stopped.signal.aborted) return;
    const { site, group, author, clock, random, limits, log } = this.#options;
    this.#recovery = new Recovery({
      site,
      sites: this.#groups,
      clock,
      random: random.fork(`recovery ${token}`),
      ...limits,
      onTrouble: (trouble) =>
        log.warn({ code: codeOf(trouble), reason: messageOf(trouble) }, 'cross-site transaction is blocked'),
    });
    this.#recovery.start();
    this.#notes = new AuditNotes({ group, author, clock, log });
    this.#notes.start();
  }
}

import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { z } from 'zod';
import { recordDamage } from '../../core/base/files/index.ts';
import { type Clock, OnDemandTimer } from '../../core/base/time/index.ts';
import type { BrokerConfig } from '../config/config.ts';
import type { Cluster, FederationPort } from '../federation/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import { accountOf, clientIdOf } from '../persistence/state/index.ts';
import { Notes, userSessionKeys } from './notes.ts';

export interface LostSessionsOptions {
  config: Pick<BrokerConfig, 'site' | 'dataDir'>;
  store: BrokerStore;
  port: Pick<FederationPort, 'brokerId' | 'incarnation'>;
  cluster: Pick<Cluster, 'reachable'>;
  clock: Clock;
  log: Logger;
  /** How long a survivor has to adopt the sessions before they count as lost. */
  graceMs: number;
}

const listSchema = z.object({ count: z.number(), keys: z.array(z.string()) });
const KEYS_LISTED_MAX = 20;
const CHECK_DELAY_MS = 500;

/**
 * Reports the persistent sessions that were lost with a broker's folder. Each broker lists its sessions for the others, under its
 * incarnation. A list is orphaned once that broker is removed, or has another incarnation.
 */
export class LostSessions {
  readonly #options: LostSessionsOptions;
  readonly #timer: OnDemandTimer;
  /** A damaged journal gets a new incarnation too, but these sessions survived. */
  readonly #keysAtStart: Set<string>;
  readonly #orphanedSinceMs = new Map<string, number>();
  #removed: readonly string[] = [];
  onLost: (key: string) => void = () => {};
  /** By `broker/incarnation`. */
  readonly lists: Notes<z.infer<typeof listSchema>>;

  constructor(options: LostSessionsOptions) {
    const { config, store, clock } = options;
    this.#options = options;
    this.#keysAtStart = new Set(userSessionKeys(store.state));
    this.#timer = new OnDemandTimer(clock, CHECK_DELAY_MS, () => this.#check().catch(() => {}), 'coarse');
    this.lists = new Notes(store, config.site, 'session-lists', listSchema);
    this.lists.onSet(() => this.#timer.arm());
    store.state.onSessionsChanged = () => this.check();
  }

  /** Also call it periodically, which retries failed writes. */
  check(removed: readonly string[] = this.#removed): void {
    this.#removed = removed;
    if (this.#options.cluster.reachable().length + removed.length > 0) this.#timer.arm();
  }

  stop(): void {
    this.#timer.cancel();
  }

  /** Publishes the current list of this broker's sessions, from which the peers report lost ones. */
  async publish(): Promise<void> {
    const { store, port } = this.#options;
    const own = `${port.brokerId}/${port.incarnation}`;
    const keys = userSessionKeys(store.state);
    const list = keys.length === 0 ? undefined : { count: keys.length, keys: keys.slice(0, KEYS_LISTED_MAX) };
    if (!isDeepStrictEqual(list, this.lists.get(own))) await this.lists.set(own, list);
  }

  async #check(): Promise<void> {
    const { config, port, cluster, clock, log, graceMs } = this.#options;
    const own = `${port.brokerId}/${port.incarnation}`;
    await this.publish();
    // Only one broker reports, because the loss is acknowledged on each node that does.
    const isFirst = cluster.reachable().every((id) => id > port.brokerId || this.#removed.includes(id));
    for (const [name, { count, keys: listed }] of this.lists.list('#')) {
      const broker = name.split('/')[0] as string;
      const isOwn = broker === port.brokerId;
      if (name === own || !(isOwn || (isFirst && this.#removed.includes(broker)))) continue;
      const sinceMs = this.#orphanedSinceMs.get(name) ?? clock.monotonicMs();
      this.#orphanedSinceMs.set(name, sinceMs);
      if (clock.monotonicMs() - sinceMs < graceMs) continue;
      const gone = listed.filter((key) => !(isOwn && this.#keysAtStart.has(key)));
      const names = gone.map((key) => `${JSON.stringify(clientIdOf(key))} of ${accountOf(key)}`).join(', ');
      const more = count > listed.length ? ` and ${count - listed.length} more` : '';
      const lost = `Persistent sessions were lost with the data of ${broker}: ${names}${more}. Their queued messages are gone, and the clients must subscribe again.`;
      for (const key of gone) this.onLost(key);
      if (gone.length > 0) {
        log.error({ code: 'SESSIONS_LOST', broker }, lost);
        await recordDamage(config.dataDir, { code: 'SESSIONS_LOST', file: '', lost });
      }
      await this.lists.set(name, undefined);
    }
  }
}

import type { Logger } from 'pino';
import type { Identity } from '../../core/auth/index.ts';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { type ErrorCode, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import { type Clock, repeat, type Timer } from '../../core/base/time/index.ts';
import {
  BROKERS_TOPIC,
  type BrokerHealth,
  type BrokerList,
  type BrokerReply,
  brokerCommandSchema,
  meshTopic,
  type SessionsLeft,
} from '../../core/protocol/index.ts';
import { Drain } from './drain.ts';
import { type HealthMessage, Roster } from './roster.ts';

export interface BalancerOptions {
  brokerId: string;
  site: string;
  clock: Clock;
  random: Random;
  log: Logger;
  healths: () => Iterable<HealthMessage>;
  publishHealth: (isPeriodic: boolean) => BrokerHealth;
  /** Publishes a retained message under `$SYS/`. */
  publishSystem: (topic: string, payload: Buffer) => void;
  /** Publishes as the broker itself. */
  publish: (topic: string, payload: Buffer) => void;
  drainableClients: () => { close(): void }[];
  moveSessions: () => void;
  sessionsLeft: () => Promise<SessionsLeft>;
  /** Whether the broker was draining when it last stopped. */
  wasDraining: boolean;
  audit: (act: 'broker.drain' | 'broker.undrain', username: string) => void;
  /** Persists the drain state; resolves once it is on disk. */
  remember: (isDraining: boolean) => Promise<void>;
}

const LIST_INTERVAL_MS = 1_000;
/**
 * Minimum interval between broker lists that differ only in weights. Weights change constantly under load and every client gets
 * each list; unthrottled, the lists outnumbered the readings of 5,000 devices several times.
 */
const WEIGHTS_INTERVAL_MS = 15_000;

export class Balancer {
  readonly #options: BalancerOptions;
  readonly #drain: Drain;
  readonly #roster: Roster;
  #timer: Timer | undefined;
  #health: BrokerHealth | undefined;
  /** The last published list, with and without weights. */
  #listed = { content: '', brokers: '', atMs: 0 };

  constructor(options: BalancerOptions) {
    this.#options = options;
    this.#drain = new Drain(options);
    this.#roster = new Roster(options);
  }

  get isDraining(): boolean {
    return this.#drain.isDraining;
  }

  start(): void {
    if (this.#options.wasDraining) this.#drain.begin();
    this.publishHealth();
    this.#publishList();
    this.#timer = repeat(this.#options.clock, LIST_INTERVAL_MS, () => this.#publishList());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#drain.undo();
  }

  /** The TCP addresses of the other brokers that accept clients, best first (MQTT 5, section 4.11). */
  serverReference(): string {
    const brokers = this.#health === undefined ? [] : this.#roster.list(this.#health);
    return brokers
      .filter(({ id, isDraining }) => id !== this.#options.brokerId && !isDraining)
      .sort((a, b) => b.weight - a.weight)
      .flatMap(({ urls }) => urls.filter((url) => url.startsWith('mqtt')).map((url) => new URL(url).host))
      .join(' ');
  }

  /** The brokers among `ids` that accept devices, sorted. */
  available(ids: readonly string[]): string[] {
    const brokers = this.#health === undefined ? [] : this.#roster.list(this.#health);
    return brokers.filter(({ id, weight }) => weight > 0 && ids.includes(id)).map(({ id }) => id);
  }

  publishHealth({ isPeriodic = false } = {}): void {
    this.#health = this.#options.publishHealth(isPeriodic);
  }

  /** Handles a message on this broker's command topic and publishes the response. Never throws. */
  command(identity: Identity, payload: Buffer): void {
    const command = tryParseJson(payload, brokerCommandSchema);
    const id = command?.id ?? '';
    if (command === undefined) {
      this.#refuse(identity, id, 'COMMAND_INVALID', 'Invalid command.');
    } else if (identity.role !== 'operator') {
      this.#refuse(identity, id, 'COMMAND_INVALID', 'Broker commands require the operator role.');
    } else {
      void this.#execute(identity, command.method).then(async () => {
        // Count connected clients before offline sessions. In the opposite order, a client that disconnects between the two counts would be
        // missing from both.
        const clientsLeft = this.#options.drainableClients().length;
        const sessions = this.isDraining && (await this.#options.sessionsLeft());
        this.#reply({ id, isDraining: this.isDraining, clientsLeft, ...sessions });
      });
    }
  }

  /** Never rejects. */
  async #execute({ username }: Identity, method: 'drain' | 'undrain'): Promise<void> {
    const hasChanged = method === 'drain' ? this.#drain.begin() : this.#drain.undo();
    if (!hasChanged) return;
    this.#options.audit(`broker.${method}`, username);
    const text = method === 'drain' ? 'broker draining; rejecting new clients' : 'broker accepting clients again';
    this.#options.log.warn({ code: 'BROKER_DRAINING', isDraining: this.isDraining, username }, text);
    this.publishHealth();
    try {
      await this.#options.remember(this.isDraining);
    } catch (error) {
      // Only log the failure: the new drain state still applies until a restart.
      this.#options.log.error(
        { code: 'DISK_FAILED', error: messageOf(error) },
        'failed to persist the drain state; a restart will lose it',
      );
    }
  }

  #refuse({ username }: Identity, id: string, code: ErrorCode, reason: string): void {
    const error = new LatticeError(code, reason);
    this.#options.log.warn({ code, username }, error.message);
    this.#reply({ id, code, reason });
  }

  #reply(reply: BrokerReply): void {
    const { site, brokerId, publish } = this.#options;
    publish(meshTopic(site, brokerId, 'reply'), Buffer.from(JSON.stringify(reply)));
  }

  /** Publishes the broker list if anything but its timestamps changed. */
  #publishList(): void {
    if (this.#health === undefined) return;
    const list = this.#roster.list({ ...this.#health, isDraining: this.isDraining });
    const content = contentOf(list);
    const brokers = contentOf(list.map((entry) => ({ ...entry, weight: 0 })));
    const atMs = this.#options.clock.monotonicMs();
    const isUrgent = brokers !== this.#listed.brokers || atMs - this.#listed.atMs >= WEIGHTS_INTERVAL_MS;
    if (content === this.#listed.content || !isUrgent) return;
    this.#listed = { content, brokers, atMs };
    this.#options.publishSystem(BROKERS_TOPIC, Buffer.from(JSON.stringify(list)));
  }
}

function contentOf(list: BrokerList): string {
  return JSON.stringify(list.map((entry) => ({ ...entry, atMs: 0 })));
}

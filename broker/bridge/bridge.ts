import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import { backoffMs, type Clock, delay, waitAtMost } from '../../core/base/time/index.ts';
import type { BridgeState } from '../../core/protocol/index.ts';
import type { BridgeConfig } from '../config/bridge.ts';
import { BRIDGE_SESSION_PREFIX } from '../persistence/state/index.ts';
import { BridgeConnection } from './connection.ts';
import { UnacceptableVersion } from './faults.ts';
import { Inbox } from './inbox.ts';
import { EchoMemory, type LoopBreaker } from './loop-guard.ts';
import { Outbox } from './outbox.ts';
import { BridgeCounters, type BridgePort } from './port.ts';
import { Routes } from './routes.ts';
import { type BridgeSecrets, readSecrets } from './secrets.ts';

export interface BridgeOptions {
  config: BridgeConfig;
  port: BridgePort;
  /** Shared by all bridges of the broker. */
  breaker: LoopBreaker;
  clock: Clock;
  random: Random;
  log: Logger;
}

/** A connection that lasts this long resets the reconnect backoff. */
const STABLE_MS = 5_000;
const DISCONNECT_TIMEOUT_MS = 1_000;
const DROP_LOG_INTERVAL_MS = 60_000;

/** Connects to one remote broker. Outgoing messages come from a local session; incoming ones go into the journal. */
export class Bridge {
  readonly sessionId: string;
  readonly #options: BridgeOptions;
  readonly #log: Logger;
  readonly #routes: Routes;
  readonly #inbox: Inbox;
  readonly #counters = new BridgeCounters();
  readonly #echoes = new EchoMemory();
  readonly #stopping = new AbortController();
  readonly #droppedLoggedMs = new Map<string, number>();
  #outbox: Outbox | undefined;
  #connection: BridgeConnection | undefined;
  #state: BridgeState['state'] = 'connecting';
  #reason: string | undefined;
  #setsBridgeBit: boolean;
  /** Whether this process has subscribed yet. Not persisted, because an earlier process may have had different routes. */
  #wasSubscribed = false;
  #hasSentRetained = false;
  #running: Promise<void> | undefined;

  constructor(options: BridgeOptions) {
    const { config, port, breaker, clock, log } = options;
    this.#options = options;
    this.#log = log.child({ bridge: config.id, url: config.url });
    this.#setsBridgeBit = config.bridgeBit;
    this.#routes = new Routes(config.routes);
    this.sessionId = `${BRIDGE_SESSION_PREFIX}${config.id}`;
    this.#inbox = new Inbox({
      clientId: this.sessionId,
      port,
      routes: this.#routes,
      breaker,
      counters: this.#counters,
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => clock.wallMs(),
    });
  }

  /** Opens the session, which queues outgoing messages until start(). Rejects on a disk error. */
  async open(): Promise<void> {
    const { port, breaker, clock } = this.#options;
    const session = await port.openSession(this.sessionId, this.#routes.localSubscriptions);
    this.#outbox = new Outbox({
      session,
      port,
      routes: this.#routes,
      breaker,
      counters: this.#counters,
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => clock.wallMs(),
      onDropped: (cause, topic, reason) => this.#logDropped(cause, topic, reason),
    });
    port.attach(this.#outbox);
  }

  start(): void {
    this.#running ??= this.#run();
  }

  /** Waits up to a second for in-flight messages. Idempotent. */
  async stop(): Promise<void> {
    if (this.#stopping.signal.aborted) return this.#running;
    this.#stopping.abort();
    this.#outbox?.hold();
    const connection = this.#connection;
    if (connection !== undefined) {
      await waitAtMost(this.#options.clock, DISCONNECT_TIMEOUT_MS, connection.disconnect());
      connection.cut();
    }
    if (this.#outbox !== undefined) this.#options.port.detach(this.#outbox);
    return this.#running;
  }

  state(): BridgeState {
    const { id, url } = this.#options.config;
    const { sent, received, loop, down, refused, invalid } = this.#counters;
    const queue = this.#outbox?.session.queue;
    return {
      id,
      url,
      state: this.#state,
      ...(this.#reason === undefined ? {} : { reason: this.#reason }),
      sent,
      received,
      dropped: { loop, down, queue: queue?.dropped ?? 0, refused, invalid },
      queued: queue?.size ?? 0,
      queuedBytes: queue?.bytes ?? 0,
    };
  }

  async #run(): Promise<void> {
    const { clock, random } = this.#options;
    const { signal } = this.#stopping;
    let failures = 0;
    while (!signal.aborted) {
      const startedAtMs = clock.monotonicMs();
      const wasUp = await this.#serve();
      if (wasUp && clock.monotonicMs() - startedAtMs >= STABLE_MS) failures = 0;
      await delay(clock, backoffMs(failures++, random), signal);
    }
  }

  /** Runs one connection until it ends. Resolves with whether it connected. */
  async #serve(): Promise<boolean> {
    let secrets: BridgeSecrets;
    try {
      secrets = await readSecrets(this.#options.config);
    } catch (error) {
      this.#note('down', error);
      return false;
    }
    if (this.#stopping.signal.aborted) return false;
    return new Promise((resolve) => {
      let wasUp = false;
      const end = (error: unknown): void => {
        this.#outbox?.close();
        this.#connection = undefined;
        if (error instanceof UnacceptableVersion) this.#setsBridgeBit = false;
        if (!this.#stopping.signal.aborted) this.#note(codeOf(error) === 'BRIDGE_REFUSED' ? 'refused' : 'down', error);
        resolve(wasUp);
      };
      try {
        this.#connection = this.#connect(secrets, end, () => {
          wasUp = true;
        });
      } catch (cause) {
        end(new LatticeError('BRIDGE_DOWN', `${this.#options.config.url}: ${messageOf(cause)}.`, { cause }));
      }
    });
  }

  #connect(secrets: BridgeSecrets, onEnd: (error: LatticeError) => void, onUp: () => void): BridgeConnection {
    const { config, port, clock } = this.#options;
    return new BridgeConnection({
      config,
      secrets,
      clientId: config.clientId ?? `lattice/${port.nodeName()}/${config.id}`,
      setsBridgeBit: this.#setsBridgeBit,
      echoes: this.#echoes,
      packetBytesMax: port.packetBytesMax,
      subscriptions: this.#routes.remoteSubscriptions,
      isSubscribed: this.#wasSubscribed,
      take: (message, echoes) => this.#inbox.take(message, echoes),
      onUp: (channel, subscribe) => {
        onUp();
        this.#state = 'up';
        this.#reason = undefined;
        this.#log.info('bridge connected');
        this.#outbox?.open(channel);
        this.#sendRetained();
        // Subscribe only after the queued messages are sent. Otherwise the remote broker's stale retained value could overwrite a
        // newer local one.
        this.#outbox?.afterBacklog(subscribe);
      },
      onReplay: (hasBacklog) => this.#inbox.replays.open(clock.monotonicMs(), hasBacklog),
      onBurst: () => this.#inbox.replays.expectBurst(clock.monotonicMs()),
      onSubscribed: () => {
        this.#wasSubscribed = true;
      },
      onWithheld: (error) => this.#note('up', error),
      onRoom: () => this.#outbox?.wake(),
      onEnd,
    });
  }

  /** Sends retained QoS 0 messages, once. The session already queues those of QoS 1 and 2. */
  #sendRetained(): void {
    if (this.#hasSentRetained || this.#outbox === undefined) return;
    this.#hasSentRetained = true;
    for (const subscription of this.#routes.localSubscriptions) {
      this.#options.port.sendRetained(this.#outbox, subscription);
    }
  }

  #note(state: BridgeState['state'], error: unknown): void {
    const reason = messageOf(error);
    const isNews = state !== this.#state || reason !== this.#reason;
    this.#state = state;
    this.#reason = reason;
    if (isNews) this.#log.warn({ code: codeOf(error), reason }, 'bridge error');
  }

  /** Logs at most once a minute per cause. */
  #logDropped(cause: 'loop' | 'refused', topic: string, reason: string): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - (this.#droppedLoggedMs.get(cause) ?? Number.NEGATIVE_INFINITY) < DROP_LOG_INTERVAL_MS) return;
    this.#droppedLoggedMs.set(cause, nowMs);
    const code = cause === 'loop' ? 'BRIDGE_LOOP' : 'PUBLISH_REFUSED';
    this.#log.warn({ code, topic, reason, count: this.#counters[cause] }, 'dropped a message for the remote broker');
  }
}

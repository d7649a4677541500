import type { MqttClient } from 'mqtt';
import { LatticeError, messageOf } from '../core/base/errors/index.ts';
import { type Timer, waitAtMost } from '../core/base/time/index.ts';
import { brokerClient, connectError, type DeviceLinkOptions, type Link } from '../core/device/link/index.ts';
import { KEY_OFFER_TOPIC, meshTopic, type TopicKind } from '../core/protocol/index.ts';

export interface SleepingLinkOptions extends DeviceLinkOptions {
  /** Called instead of `events.down` when `sleep` ends a connection. */
  onAsleep: () => void;
  /** Stays awake for a moment after subscribing, so that retained commands arrive. */
  listens?: boolean;
}

/** A wake is aborted after this long without a CONNACK, a PUBACK or the end of the connection. */
const STALL_TIMEOUT_MS = 10_000;
const OFFLINE_TIMEOUT_MS = 1_000;
const LISTEN_MS = 100;

/**
 * A battery device's connection, which exists only from `wake` to `sleep`. Each wake sets the will `offline`, publishes `online` and
 * subscribes. Sleep sends DISCONNECT, so the device stays `online`. A failed wake is not repeated; the next one tries the next broker.
 */
export class SleepingLink implements Link {
  readonly #options: SleepingLinkOptions;
  #state: 'asleep' | 'connecting' | 'up' | 'closing' = 'asleep';
  #client: MqttClient | undefined;
  #connection: Promise<void> | undefined;
  #stallTimer: Timer | undefined;
  #brokerIndex: number;
  #isWakeDue = false;
  #wasUp = false;
  #hasSentMeta = false;
  #stopped: Promise<void> | undefined;
  #isAborted = false;
  /** Set while the device waits for retained commands. */
  #listening: { isSleepDue: boolean } | undefined;

  constructor(options: SleepingLinkOptions) {
    this.#options = options;
    this.#brokerIndex = options.ownBroker ?? 0;
  }

  get isUp(): boolean {
    return this.#state === 'up';
  }

  get isStopped(): boolean {
    return this.#stopped !== undefined;
  }

  /** Wakes once, as a device does when it is switched on. */
  start(): void {
    this.wake();
  }

  wake(): void {
    if (this.isStopped) return;
    if (this.#state === 'closing') this.#isWakeDue = true;
    else if (this.#state === 'asleep') this.#connection = this.#connect();
  }

  sleep(): void {
    if (!this.isUp) return;
    if (this.#listening !== undefined) {
      this.#listening.isSleepDue = true;
      return;
    }
    this.#disconnect();
    this.#options.onAsleep();
  }

  publish(
    kind: TopicKind,
    payload: string | Uint8Array,
    { topic = this.#topicOf(kind), ...options }: { qos: 0 | 1; retain?: boolean; topic?: string },
    onAcknowledged?: () => void,
  ): boolean {
    const client = this.#client;
    if (client === undefined || !this.isUp || topic === '') return false;
    if (this.#listening !== undefined && onAcknowledged !== undefined) this.#listening.isSleepDue = false;
    client.publish(topic, payload as string | Buffer, options, (error) => {
      if (error || this.#client !== client) return;
      this.#resetStallTimer();
      onAcknowledged?.();
    });
    return true;
  }

  /** Wakes a last time to publish `offline`, since a sleeping device has no will that would. */
  stop(): Promise<void> {
    this.#stopped ??= waitAtMost(this.#options.clock, OFFLINE_TIMEOUT_MS, this.#leave()).then(() => {
      this.#isAborted = true;
      this.#client?.stream.destroy();
    });
    return this.#stopped;
  }

  async #leave(): Promise<void> {
    if (this.isUp) return this.#sayOffline();
    // A wake that is still connecting publishes `offline` itself.
    const isConnecting = this.#state === 'connecting';
    await this.#connection;
    if (this.#wasUp && !isConnecting) await this.#connect();
  }

  async #sayOffline(): Promise<void> {
    this.publish('availability', this.#payloadOf('offline'), { qos: 1, retain: true });
    this.#disconnect();
    await this.#connection;
  }

  /** Runs one connection, from the attempt until it closes. */
  async #connect(): Promise<void> {
    const { gate, brokers, events, login } = this.#options;
    this.#state = 'connecting';
    const leaveGate = await gate?.enter();
    const broker = brokers[this.#brokerIndex % brokers.length] as string;
    const error = this.#isAborted
      ? undefined
      : await this.#run(broker, leaveGate).catch(
          (cause: unknown) => new LatticeError('UNREACHABLE', `${broker}: ${messageOf(cause)}.`, { cause }),
        );
    leaveGate?.();
    this.#client?.end(true).stream.destroy();
    this.#client = undefined;
    this.#stallTimer?.cancel();
    const [wasUp, wasClosing, isWakeDue] = [this.isUp, this.#isClosing, this.#isWakeDue];
    this.#state = 'asleep';
    this.#isWakeDue = false;
    if (isWakeDue) this.wake();
    if (error === undefined || wasClosing || this.isStopped) return;
    this.#brokerIndex += 1;
    if (error.code === 'AUTH_FAILED') login?.refused();
    if (wasUp) events.down(error);
    else events.refused(error);
  }

  get #isClosing(): boolean {
    return this.#state === 'closing';
  }

  /** Resolves with the reason for the end of the connection. Rejects for an invalid URL or certificate. */
  async #run(broker: string, leaveGate: (() => void) | undefined): Promise<LatticeError> {
    const { device, login, tls, clock, events } = this.#options;
    const { username, password } = login ?? this.#options;
    const will = {
      topic: this.#topicOf('availability'),
      payload: this.#payloadOf('offline'),
      qos: 1,
      retain: true,
    } as const;
    // The packet id cache and the debug logger are off to save memory, as in DeviceLink.
    const settings = { protocolVersion: 4, reconnectPeriod: 0, writeCache: false, log: () => {} } as const;
    const account = { ...(username !== undefined && { username }), ...(password !== undefined && { password }) };
    const client = brokerClient(
      broker,
      { clientId: device, ...(will.topic !== '' && { will }), ...account, ...settings },
      this.#options,
    );
    this.#client = client;
    this.#resetStallTimer();
    client.on('message', (topic, payload) => {
      if (topic === KEY_OFFER_TOPIC) void login?.take(payload);
      else events.heardForeign?.(topic, payload);
    });
    client.on('connect', () => {
      if (this.#client !== client) return;
      leaveGate?.();
      this.#state = 'up';
      this.#wasUp = true;
      if (this.isStopped) return void this.#sayOffline();
      this.#announce(client);
      events.up(broker);
    });
    return new Promise((resolve) => {
      client.on('error', (error) => resolve(connectError(error, broker, { cert: tls?.cert, nowMs: clock.wallMs() })));
      client.on('close', () => resolve(new LatticeError('UNREACHABLE', `The connection to ${broker} ended early.`)));
    });
  }

  #announce(client: MqttClient): void {
    const { device, meta, foreign, login } = this.#options;
    if (foreign === undefined && !this.#hasSentMeta) {
      this.publish('meta', JSON.stringify(meta), { qos: 1, retain: true }, () => {
        this.#hasSentMeta = true;
      });
    }
    this.publish('availability', this.#payloadOf('online'), { qos: 0, retain: true });
    const commands = foreign === undefined ? [this.#topicOf('cmd')] : (foreign.filters ?? []);
    const filters = [...commands, ...(login?.username === device ? [KEY_OFFER_TOPIC] : [])];
    const listening = this.#options.listens && commands.length > 0 ? { isSleepDue: false } : undefined;
    this.#listening = listening;
    const endListening = (): void => {
      if (this.#listening !== listening) return;
      this.#listening = undefined;
      if (listening?.isSleepDue) this.sleep();
    };
    if (filters.length > 0)
      client.subscribe(filters, () => listening && this.#options.clock.setTimer(LISTEN_MS, endListening));
  }

  /** mqtt.js waits for outstanding acknowledgements before it sends DISCONNECT. */
  #disconnect(): void {
    this.#state = 'closing';
    this.#client?.end();
  }

  #resetStallTimer(): void {
    this.#stallTimer?.cancel();
    this.#stallTimer = this.#options.clock.setTimer(STALL_TIMEOUT_MS, () => this.#client?.stream.destroy());
  }

  #topicOf(kind: TopicKind): string {
    const { site, device, foreign } = this.#options;
    return foreign && (kind === 'state' || kind === 'availability') ? foreign[kind] : meshTopic(site, device, kind);
  }

  #payloadOf(availability: 'online' | 'offline'): string {
    return this.#options.foreign?.[availability] ?? availability;
  }
}

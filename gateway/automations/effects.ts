import { randomUUID } from 'node:crypto';
import type { MqttClient } from 'mqtt';
import type { SiteKeyRing } from '../../core/auth/index.ts';
import { tryParseJson } from '../../core/bytes/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { connectBroker } from '../../core/net/mqtt/index.ts';
import { deviceReplySchema, meshTopic, parseShadowRequest } from '../../core/protocol/index.ts';
import { type Clock, waitAtMost } from '../../core/time/index.ts';
import { brokerUrlFor, type TlsConfig } from '../../core/tls/index.ts';
import { adminAccount } from '../admin/accounts.ts';
import { decryptDestinations, sendTo } from '../alerts/channels/index.ts';
import type { Shadows } from '../devices/shadows/index.ts';
import { type Action, type Message, onOff, type Target } from './core/rule.ts';
import type { Output } from './core/table.ts';
import type { Effects } from './engine.ts';

const EXPIRY_S = 5;

export interface MeshEffectsOptions {
  site: string;
  keys: SiteKeyRing;
  /** The preferred one first. */
  brokers: readonly string[];
  tls?: TlsConfig | undefined;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  shadows: Pick<Shadows, 'desire'> | undefined;
  ownName: (device: string) => string;
}

/**
 * Sends commands on a connection of its own, since the gateway's account may not publish on devices' topics. They use QoS 0, which
 * neither an offline device's session nor a link's journal keeps, and expire in a slow subscriber's queue.
 */
export class MeshEffects implements Effects {
  readonly #options: MeshEffectsOptions;
  #client: MqttClient | undefined;
  #attempts = 0;

  constructor(options: MeshEffectsOptions) {
    this.#options = options;
  }

  use(isNeeded: boolean): boolean {
    if (isNeeded) this.#client ??= this.#connect();
    else {
      this.#client?.end(!this.#client.connected);
      this.#client = undefined;
    }
    return this.#client?.connected ?? false;
  }

  async switch({ ownName, output, commands }: Target, isOn: boolean): Promise<boolean | null | undefined> {
    if (commands !== undefined) return void (await this.#publish(commands[onOff(isOn)]));
    return this.#call(ownName, 'gpio', { output, value: Number(isOn) }).then(
      () => isOn,
      () => null,
    );
  }

  async run(action: Action, { rule, isEntered, reason }: Pick<Output, 'rule' | 'isEntered' | 'reason'>): Promise<void> {
    const { site, keys, clock, shadows, ownName } = this.#options;
    const { name = '', when = '' } = rule ?? {};
    if (action.kind === 'publish') await this.#publish(action);
    else if (action.kind === 'call') await this.#call(ownName(action.device), action.method, action.params);
    else if (action.kind === 'shadow') {
      const request = parseShadowRequest({ state: { desired: action.settings } });
      await shadows?.desire(site, ownName(action.device), request, `automation ${name}`);
    } else {
      const atMs = Math.floor(clock.wallMs());
      const state = isEntered ? 'firing' : 'resolved';
      const summary = `${name} is ${onOff(isEntered)}: ${reason}`;
      const event = { id: randomUUID(), site, rule: name, when, state, summary, atMs, sinceMs: atMs } as const;
      for (const destination of decryptDestinations(action.secret, keys))
        await sendTo(destination, { ...event, device: 'site', devices: [], count: 0 }, new AbortController().signal);
    }
  }

  #connect(): MqttClient {
    const { brokers, tls, keys } = this.#options;
    const client = connectBroker(brokerUrlFor(tls, brokers[this.#attempts++ % brokers.length] as string), {
      ...adminAccount(keys.siteKey),
      clientId: `automations-${randomUUID()}`,
      protocolVersion: 5,
      keepalive: EXPIRY_S,
      connectTimeout: 3_000,
      reconnectPeriod: 0,
      queueQoSZero: false,
    });
    client.setMaxListeners(0);
    client.on('connect', () => (this.#attempts = 0)).on('error', () => client.end(true));
    return client.on('close', () => {
      if (this.#client === client) this.#client = undefined;
    });
  }

  #connected(): MqttClient {
    if (this.#client?.connected) return this.#client;
    throw new LatticeError('UNREACHABLE', 'The broker is unreachable.');
  }

  async #publish({ topic, payload }: Message): Promise<void> {
    await this.#connected().publishAsync(topic, payload, { qos: 0, properties: { messageExpiryInterval: EXPIRY_S } });
  }

  /** Unlike `lattice device call`, it sends the call once: a repeated `on` could overtake a later `off`. */
  async #call(device: string, method: string, params: object): Promise<void> {
    const { site, clock } = this.#options;
    const [client, id] = [this.#connected(), randomUUID()];
    const replyTopic = meshTopic(site, device, 'reply');
    const replied = Promise.withResolvers<void>();
    let fault: string | undefined = `${device} did not reply within ${EXPIRY_S} s`;
    const hear = (topic: string, payload: Buffer): void => {
      const reply = topic === replyTopic ? tryParseJson(payload, deviceReplySchema) : undefined;
      if (reply?.id !== id) return;
      fault = 'code' in reply ? reply.reason : undefined;
      replied.resolve();
    };
    const payload = JSON.stringify({ id, method, params, notAfter: Math.round(clock.wallMs() + EXPIRY_S * 1_000) });
    client.on('message', hear);
    try {
      await waitAtMost(clock, 1_000, client.subscribeAsync(replyTopic));
      await this.#publish({ topic: meshTopic(site, device, 'cmd'), payload });
      await waitAtMost(clock, EXPIRY_S * 1_000, replied.promise);
    } finally {
      client.off('message', hear);
    }
    if (fault !== undefined) throw new LatticeError('DEVICE_CALL_FAILED', fault.slice(0, 200));
  }
}

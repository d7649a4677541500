import type { KeyObject } from 'node:crypto';
import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { isIPv6 } from 'node:net';
import { derivedPassword, isInGrace, type PreviousSiteKey } from '../../../core/auth/index.ts';
import { listenError } from '../../../core/base/process/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import {
  decodeQuestionPacket,
  draftAnswerPacket,
  timePacketKey,
} from '../../../core/device/clock-sync/mesh-time/index.ts';
import { type DeviceTimeCounts, type MeshAt, noDeviceTimeCounts } from './options.ts';
import { SeenRequests } from './seen-requests.ts';

const KEYS_MAX = 4_096;

export interface UdpResponderOptions {
  /** Name of this gateway. */
  name: string;
  siteKey: string;
  previousSiteKeys?: readonly PreviousSiteKey[] | undefined;
  listen: { host: string; port: number };
  clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  meshAt: MeshAt;
}

/**
 * Answers time requests from devices and brokers over UDP, on the main thread. Event loop delay only widens the client's
 * uncertainty interval and never causes an error beyond it. Datagrams not authenticated with the named device's key are ignored.
 */
export class UdpResponder {
  readonly #options: UdpResponderOptions;
  readonly #keys: DeviceKeys;
  readonly #previous: readonly (PreviousSiteKey & { keys: DeviceKeys })[];
  readonly #seen = new SeenRequests();
  #socket: Socket | undefined;
  readonly counts: DeviceTimeCounts = noDeviceTimeCounts();

  constructor(options: UdpResponderOptions) {
    this.#options = options;
    this.#keys = new DeviceKeys(options.siteKey);
    this.#previous = (options.previousSiteKeys ?? []).map((key) => ({ ...key, keys: new DeviceKeys(key.siteKey) }));
  }

  get port(): number | undefined {
    return this.#socket?.address().port;
  }

  /** Rejects with PORT_TAKEN, PORT_UNUSABLE and others. */
  async start(): Promise<void> {
    const { host, port } = this.#options.listen;
    const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
    socket.on('message', (bytes, from) => this.#take(socket, bytes, from));
    socket.bind(port, host);
    try {
      await once(socket, 'listening');
    } catch (error) {
      socket.close();
      throw listenError(error, host, port);
    }
    // Ignore errors from undeliverable responses: the client retries.
    socket.on('error', () => {});
    this.#socket = socket;
  }

  async stop(): Promise<void> {
    const socket = this.#socket;
    this.#socket = undefined;
    if (socket !== undefined) await once(socket.close(), 'close');
  }

  #take(socket: Socket, bytes: Buffer, from: RemoteInfo): void {
    // A datagram can have source port 0, and Node throws when sending to it.
    if (from.port === 0) return;
    const { name, clock, meshAt } = this.#options;
    const arrivedMs = clock.monotonicMs();
    let key: KeyObject | undefined;
    let keys = this.#keys;
    const keyOf = (device: string): KeyObject => {
      key = keys.keyOf(device);
      return key;
    };
    let decoded = decodeQuestionPacket(bytes, keyOf);
    for (const previous of this.#previous) {
      if (!('fault' in decoded && decoded.fault === 'tag' && isInGrace(previous, clock.wallMs()))) continue;
      keys = previous.keys;
      decoded = decodeQuestionPacket(bytes, keyOf);
    }
    if ('fault' in decoded || key === undefined) {
      const isForged = 'fault' in decoded && decoded.fault === 'tag';
      this.counts[isForged ? 'forged' : 'malformed'] += 1;
      return;
    }
    const { device, question } = decoded;
    keys.proved(device, key);
    if (!this.#seen.admit(device, question.id)) {
      this.counts.replayed += 1;
      return;
    }
    this.counts.answered += 1;
    const { ms: t2Ms, uncertaintyMs, kind } = meshAt(arrivedMs);
    const finish = draftAnswerPacket(device, { ...question, t2Ms, uncertaintyMs, kind, serverId: name }, key);
    socket.send(finish(meshAt(clock.monotonicMs()).ms), from.port, from.address, () => {});
  }
}

/** Caches device keys, since deriving one takes three hashes. Only authenticated devices are cached, so forged names use no memory. */
class DeviceKeys {
  readonly #siteKey: string;
  readonly #proven = new Map<string, KeyObject>();

  constructor(siteKey: string) {
    this.#siteKey = siteKey;
  }

  keyOf(device: string): KeyObject {
    return this.#proven.get(device) ?? timePacketKey(derivedPassword(this.#siteKey, 'device', device));
  }

  proved(device: string, key: KeyObject): void {
    if (this.#proven.has(device)) return;
    const [oldest] = this.#proven.keys();
    if (this.#proven.size >= KEYS_MAX && oldest !== undefined) this.#proven.delete(oldest);
    this.#proven.set(device, key);
  }
}

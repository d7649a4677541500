import { randomUUID } from 'node:crypto';
import type { MqttClient } from 'mqtt';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { repeat, type Timer } from '../../../core/base/time/index.ts';
import { ReadingPoint, shardOf, streamTopic } from '../../../core/protocol/index.ts';
import { adminAccount } from '../../admin/accounts.ts';
import type { ReadingBatch, Shape } from '../../series/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { Reader } from './reader.ts';
import { Stores } from './stores.ts';

const IDLE_MS = 30_000;
const RETRY_MS = 1_000;

/**
 * The consumers that read from this gateway. While there are any, it subscribes to the readings stream. That makes all gateways fetch
 * readings without their usual delay, and announces those that another gateway ingests.
 */
export class Readers {
  readonly #site: Needs<'broker' | 'devices' | 'owns'>;
  readonly #readers = new Map<string, Reader>();
  #stores: Stores | undefined;
  #isStopped = false;
  #running: { sweep: Timer; release(): MqttClient | undefined } | undefined;

  constructor(site: Needs<'broker' | 'devices' | 'owns'>) {
    this.#site = site;
  }

  /** Throws USAGE for an external store. */
  get stores(): Stores {
    this.#stores ??= new Stores(this.#site.config.store, this.#site.clock);
    return this.#stores;
  }

  of(name: string): Reader {
    const { clock } = this.#site;
    if (this.#isStopped) throw new LatticeError('UNREACHABLE', 'The gateway is stopping.');
    const reader = this.#readers.getOrInsertComputed(name, () => new Reader(this.stores, clock));
    reader.readAtMs = clock.monotonicMs();
    this.#running ??= { ...this.#subscribe(), sweep: repeat(clock, IDLE_MS, () => this.#drop(IDLE_MS)) };
    return reader;
  }

  observe(batch: ReadingBatch, from: number, to: number): void {
    if (this.#readers.size === 0) return;
    for (const reader of this.#readers.values())
      for (let at = from; at < to && !reader.isFull; at++) {
        const { site, device, isProbe } = (batch.shapes[at] as Shape).device;
        if (!isProbe && reader.wants(site, device)) reader.take(new ReadingPoint(batch.reading(at)));
      }
  }

  stop(): void {
    this.#isStopped = true;
    this.#drop(0);
    this.#stores?.close();
  }

  #drop(idleMs: number): void {
    for (const [name, reader] of this.#readers) {
      if (this.#site.clock.monotonicMs() - reader.readAtMs < idleMs) continue;
      reader.announce();
      this.#readers.delete(name);
    }
    if (this.#readers.size > 0) return;
    this.#running?.sweep.cancel();
    this.#running?.release()?.end(true);
    this.#running = undefined;
  }

  #subscribe() {
    const { broker, clock, config, devices, owns } = this.#site;
    const announce = (topic: string): void => {
      const [, site = '', device = ''] = topic.split('/');
      if (owns(devices.live(device)?.row.shard ?? shardOf(site, devices.ownName(device, site)))) return;
      for (const reader of this.#readers.values()) if (reader.wants(site, device)) reader.announce();
    };
    // A lone gateway needs only the faster fetching. With a filter that matches no topic, it does not publish every reading to itself.
    const filter = config.members.length > 1 ? streamTopic() : `${streamTopic()}/none`;
    return broker.connector.keepConnected({
      clock,
      retryMs: RETRY_MS,
      prefersFirst: true,
      login: () => ({ ...adminAccount(config.siteKey), clientId: `consumers-${randomUUID()}` }),
      onClient: (client) => client.on('message', announce).on('connect', () => client.subscribe(filter, () => {})),
    });
  }
}

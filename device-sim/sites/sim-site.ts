import type { Random } from '../../core/base/random/index.ts';
import { DAY_MS, HOUR_MS } from '../../core/base/time/index.ts';
import type { HubClient } from '../../core/hub/client.ts';
import { ReadingsEncoder, type Receipt } from '../../core/hub/readings.ts';
import { SECTION, type Section } from '../../core/hub/sections.ts';
import { StateSender } from '../../core/hub/state-sender.ts';
import { MEASUREMENTS, type Point, SIMULATOR } from '../../core/protocol/index.ts';
import { buildGenerator, type Generator } from '../generators/generator.ts';
import { DEFAULT_METRICS } from '../generators/metrics.ts';

/** A full queue skips new readings, which then count as lost. */
const QUEUE_READINGS_MAX = 2_000;
const STATE_BYTES_MAX = 256 * 1024;
const HEARTBEAT_MS = 240_000;

export interface SiteShape {
  devices: number;
  intervalMs: number;
}

/** Simulates a site that uploads generated readings and device status to a hub. It runs no MQTT broker or time-series store. */
export class SimSite {
  readonly counts = { taken: 0, stored: 0, rejected: 0 };
  readonly #client: Pick<HubClient, 'send'>;
  readonly #sensors: [device: string, Generator][];
  readonly #items = new Map<string, string>();
  readonly #state = new StateSender();
  readonly #encoder = new ReadingsEncoder();
  #queue: Point[] = [];
  /** The hour of the day of the current sample, in UTC. */
  #hour = 0;
  #unsynced: { points: Point[]; receipt: Receipt }[] = [];

  constructor(client: Pick<HubClient, 'send'>, { devices, intervalMs }: SiteShape, random: Random) {
    this.#client = client;
    const types = Object.fromEntries(Object.keys(DEFAULT_METRICS).map((metric) => [metric, 'number']));
    const heartbeatMs = Math.max(HEARTBEAT_MS, intervalMs);
    this.#items.set(
      'about',
      JSON.stringify({ version: SIMULATOR, timeZone: 'UTC', heartbeatMs, nodes: [], problems: [] }),
    );
    this.#sensors = Array.from({ length: devices }, (_, at) => {
      const device = `sensor-${at + 1}`;
      this.#items.set(`device/${device}`, JSON.stringify({ state: 'online', staleAfterMs: heartbeatMs, types }));
      const streams = { device: random.fork(device), room: random.fork('room') };
      return [device, buildGenerator({ metrics: DEFAULT_METRICS, intervalMs, hourAt: () => this.#hour, ...streams })];
    });
  }

  get hasUnconfirmed(): boolean {
    return this.#queue.length + this.#unsynced.length > 0;
  }

  sample(wallMs: number, elapsedMs: number): void {
    const timeNs = BigInt(Math.floor(wallMs)) * 1_000_000n;
    this.#hour = (wallMs % DAY_MS) / HOUR_MS;
    for (const [device, generate] of this.#sensors) {
      this.counts.taken++;
      const fields = { ...generate(elapsedMs), tq: 'sync' };
      if (this.#queue.length < QUEUE_READINGS_MAX)
        this.#queue.push({ measurement: MEASUREMENTS.reading, tags: { device }, fields, timeNs });
    }
  }

  /** Sends the queue, which is kept if this rejects. Do not call `sample` meanwhile. */
  async send(): Promise<void> {
    const { stored, rejected } = this.counts;
    const state = this.#state.next(this.#items, STATE_BYTES_MAX, { sent: stored + rejected, stored });
    const sections: Section[] = [{ kind: SECTION.live, body: this.#encoder.encode(this.#queue) }];
    if (state) sections.push({ kind: SECTION.state, body: state.body });
    const [ack, stateAck] = await this.#client.send(sections);
    if (!(ack instanceof Uint8Array)) throw ack;
    const receipt = this.#encoder.acknowledge(ack);
    if (receipt) this.#settle(receipt);
    if (stateAck instanceof Error) throw stateAck;
    if (stateAck) state?.onAck(stateAck);
  }

  #settle(latest: Receipt): void {
    if (this.#queue.length > 0) this.#unsynced.push({ points: this.#queue.splice(0), receipt: latest });
    for (const write of this.#unsynced.splice(0)) {
      const { flush, rejected } = write.receipt;
      if (flush?.epoch !== latest.flush?.epoch) this.#queue = this.#queue.concat(write.points);
      else if ((flush?.dueMs ?? 0) > (latest.flush?.checkedMs ?? 0)) this.#unsynced.push(write);
      else {
        this.counts.stored += write.points.length - rejected;
        this.counts.rejected += rejected;
      }
    }
  }
}

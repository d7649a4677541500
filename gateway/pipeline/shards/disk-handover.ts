import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import type { Transport } from '../../cluster/transport/index.ts';

const CHANNEL = 'disk-handover';
/**
 * In ticks of half a second: how long a disk fault must last before the shards are handed over, how long the disk must work before they
 * return, and how long a peer's last frame stays valid.
 */
const TICKS = { fault: 4, recovery: 60, frame: 10 };

/** The fields are present while the sender's disk fails. A frame without them is a healthy gateway's offer to take shards. */
const frameSchema = z.object({ heirs: z.array(z.string()).optional(), failedMs: z.number().optional() });
type Frame = z.infer<typeof frameSchema>;

/** For each gateway that has handed over its shards, the gateways that share them. */
export type Handovers = ReadonlyMap<string, readonly string[]>;

export interface DiskHandoverOptions {
  gateway: string;
  transport: Pick<Transport, 'send' | 'onFrame'>;
  peers: () => readonly string[];
  hasDiskFault: () => boolean;
  wallMs: () => number;
  /** Whether this gateway has the settings and the broker connection that it needs to read shards. */
  canRead: () => boolean;
}

/**
 * Moves shards away from a gateway whose disk fails. It uses no consensus, since that gateway may be the only voter. The gateway asks its
 * peers, and those that offer to take shards become its `heirs`. If every disk fails, the gateway that
 * failed last reads all shards for alerts and automations, because gateways cannot share their devices' latest values without a disk.
 */
export class DiskHandover {
  readonly stop: () => void;
  readonly #options: DiskHandoverOptions;
  readonly #heard = new Map<string, Frame & { tick: number }>();
  #tick = 0;
  #faultTicks = 0;
  #failingUntil = 0;
  #failedMs = 0;

  constructor(options: DiskHandoverOptions) {
    this.#options = options;
    this.stop = options.transport.onFrame(CHANNEL, (peer, bytes) => {
      const frame = tryParseJson(bytes, frameSchema);
      if (frame === undefined || !options.peers().includes(peer)) return;
      this.#heard.set(peer, { ...frame, tick: this.#tick });
      if (frame.heirs && this.#tick >= this.#failingUntil && options.canRead()) this.#send(peer, {});
    });
  }

  /** Call twice a second. */
  tick(): Handovers {
    const { gateway, peers, hasDiskFault, wallMs, canRead } = this.#options;
    this.#tick++;
    this.#faultTicks = hasDiskFault() ? this.#faultTicks + 1 : 0;
    if (this.#tick >= this.#failingUntil) this.#failedMs = wallMs();
    if (this.#faultTicks >= TICKS.fault) this.#failingUntil = this.#tick + TICKS.recovery;
    const handovers = new Map<string, readonly string[]>();
    for (const [peer, { tick, heirs }] of this.#heard) {
      if (this.#tick - tick > TICKS.frame) this.#heard.delete(peer);
      else if (heirs !== undefined) handovers.set(peer, heirs);
    }
    if (this.#tick >= this.#failingUntil) return handovers;
    const names = [...this.#heard.keys()].sort();
    const healthy = names.filter((name) => !handovers.has(name));
    // If every disk fails, the gateway that failed last gets all shards. One that cannot read them reports time 0, so as not to be chosen.
    const ownMs = canRead() ? this.#failedMs : 0;
    const failedMs = (name: string): number => this.#heard.get(name)?.failedMs ?? ownMs;
    const last = [...names, gateway].sort().reduce((one, other) => (failedMs(other) > failedMs(one) ? other : one));
    const heirs = healthy.length > 0 || last === gateway ? healthy : [last];
    for (const peer of peers()) this.#send(peer, { heirs, failedMs: ownMs });
    return handovers.set(gateway, heirs);
  }

  #send(peer: string, frame: Frame): void {
    this.#options.transport.send(peer, CHANNEL, Buffer.from(JSON.stringify(frame)));
  }
}

import { type Clock, repeat, type Timer } from '../../../../core/time/index.ts';
import type { Transport } from '../../../cluster/transport/index.ts';
import { WATERMARK_BYTES_MAX } from './content.ts';
import type { Watermarks } from './watermarks.ts';

const CHANNEL = 'watermarks';
const RETRY_MS = 500;

export interface TransportWatermarksOptions {
  transport: Pick<Transport, 'send' | 'onFrame' | 'onPeerUp' | 'isUp'>;
  clock: Clock;
  /** The other gateways that have to do with a shard. */
  recipients: (shard: number) => readonly string[];
}

/**
 * Watermarks over the connections between gateways, to those that have to do with the shard: a frame each, the shard's number
 * and what follows. What could not be sent is sent again, the newest only; so at most one frame a shard and peer waits.
 */
export class TransportWatermarks implements Watermarks {
  readonly #options: TransportWatermarksOptions;
  readonly #own = new Map<number, Uint8Array>();
  readonly #others = new Map<number, Map<string, Uint8Array>>();
  readonly #listeners = new Set<(shard: number, gateway: string) => void>();
  /** Which of the own each peer has. */
  readonly #sent = new Map<string, Map<number, Uint8Array>>();
  readonly #stops: (() => void)[] = [];
  #timer: Timer | undefined;
  readonly counters = { sent: 0, received: 0, refused: 0 };

  constructor(options: TransportWatermarksOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#timer !== undefined) return;
    const { transport, clock } = this.#options;
    this.#stops.push(
      transport.onFrame(CHANNEL, (peer, bytes) => this.#receive(peer, bytes)),
      // What it had may have gone with its process.
      transport.onPeerUp((peer) => {
        this.#sent.delete(peer);
        this.#sendAll();
      }),
    );
    this.#timer = repeat(clock, RETRY_MS, () => this.#sendAll());
  }

  /** Safe twice. */
  stop(): void {
    this.#timer?.cancel();
    for (const stop of this.#stops.splice(0)) stop();
  }

  publish(shard: number, watermark: Uint8Array): void {
    this.#own.set(shard, watermark);
    this.#send(shard, watermark);
  }

  of(shard: number): ReadonlyMap<string, Uint8Array> {
    return this.#others.get(shard) ?? new Map();
  }

  onChange(listener: (shard: number, gateway: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Whoever has to do with a shard only now, and whoever did not take it before, gets what stands. */
  #sendAll(): void {
    for (const [shard, watermark] of this.#own) this.#send(shard, watermark);
  }

  #send(shard: number, watermark: Uint8Array): void {
    const { transport, recipients } = this.#options;
    for (const peer of recipients(shard)) {
      const has = this.#sent.get(peer) ?? new Map<number, Uint8Array>();
      this.#sent.set(peer, has);
      if (has.get(shard) === watermark || !transport.isUp(peer)) continue;
      if (!transport.send(peer, CHANNEL, Buffer.concat([Buffer.of(shard), watermark]))) continue;
      has.set(shard, watermark);
      this.counters.sent++;
    }
  }

  #receive(peer: string, bytes: Buffer): void {
    const shard = bytes[0];
    if (shard === undefined || shard > 63 || bytes.length - 1 > WATERMARK_BYTES_MAX) {
      this.counters.refused++;
      return;
    }
    this.counters.received++;
    const of = this.#others.get(shard) ?? new Map<string, Uint8Array>();
    this.#others.set(shard, of);
    // The frame belongs to a larger buffer of the connection.
    of.set(peer, Uint8Array.prototype.slice.call(bytes, 1));
    for (const listener of this.#listeners) listener(shard, peer);
  }
}

import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { SHARD_COUNT } from '../../../core/protocol/index.ts';
import type { Transport } from '../../cluster/transport/index.ts';
import { type DedupIndex, deviceFatesSchema, type Journals } from '../accounting/index.ts';

const CHANNEL = 'watermarks';
/** A starting gateway sends this to request a full resend, since its peers may have sent before it was listening. */
const HELLO_CHANNEL = 'watermarks-hello';
const DEVICES_PER_FRAME_MAX = 100;

/** A frame is the shard's number in one byte, then this as JSON. */
const watermarkSchema = z.object({
  devices: z.array(deviceFatesSchema),
  /** The broker journal offsets up to which the sender has read; messages below them may be replays. */
  replayEnds: z.record(z.string(), z.int().min(0)),
});

export interface WatermarksOptions {
  transport: Pick<Transport, 'send' | 'onFrame' | 'onPeerUp' | 'isUp'>;
  dedupIndex: DedupIndex;
  journals: Pick<Journals, 'replayEnds' | 'mergeReplayEnds'>;
  /** The other gateways that have a role in a shard. */
  recipients: (shard: number) => readonly string[];
  /** Syncs the buffered readings that have sequence numbers to disk. Never rejects. */
  syncNumbered: () => Promise<void>;
}

/** Shares stored and rejected sequence numbers, so that a shard's next owner detects retries and gaps. Sends only changed devices. */
export class Watermarks {
  /** Invalid frames. */
  refused = 0;
  readonly #options: WatermarksOptions;
  /** For each peer, the dedup index version of each shard that was last sent to it. */
  readonly #sent = new Map<string, number[]>();
  readonly #stops: (() => void)[] = [];

  constructor(options: WatermarksOptions) {
    this.#options = options;
  }

  start(): void {
    const { transport, recipients } = this.#options;
    this.#stops.push(
      transport.onFrame(CHANNEL, (_peer, bytes) => this.#receive(bytes)),
      transport.onFrame(HELLO_CHANNEL, (peer) => this.#sent.delete(peer)),
      // Resends everything to a reconnected peer: it may have restarted, or frames were lost with the connection.
      transport.onPeerUp((peer) => this.#sent.delete(peer)),
    );
    const peers = new Set(Array.from({ length: SHARD_COUNT }, (_, shard) => recipients(shard)).flat());
    for (const peer of peers) transport.send(peer, HELLO_CHANNEL, Buffer.of(1));
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** Makes the next `publish` send everything, including what other gateways sent. */
  reset(): void {
    this.#sent.clear();
  }

  /** Sends each peer the changes that it lacks. Whatever a connection does not accept is sent by a later call. */
  async publish(): Promise<void> {
    const { transport, recipients, dedupIndex, syncNumbered } = this.#options;
    const updates = [];
    for (let shard = 0; shard < SHARD_COUNT; shard++) {
      if (dedupIndex.devicesIn(shard) === 0) continue;
      const version = dedupIndex.version(shard);
      for (const peer of recipients(shard)) {
        const sent = this.#sent.getOrInsert(peer, []);
        if (sent[shard] !== version && transport.isUp(peer))
          updates.push({ peer, sent, shard, version, frames: this.#encode(shard, sent[shard]) });
      }
    }
    if (updates.length === 0) return;
    // Sends only sequence numbers whose readings are on disk. After a crash, peers send the numbers back, so a reading that the buffer lost
    // would look already counted when it is fetched again, and the statistics would skip it. The frames are encoded before the sync, since
    // it does not cover readings that arrive meanwhile.
    await syncNumbered();
    for (const { peer, sent, shard, version, frames } of updates)
      if (frames.every((frame) => transport.send(peer, CHANNEL, frame))) sent[shard] = version;
  }

  #encode(shard: number, sinceVersion: number | undefined): Buffer[] {
    const { dedupIndex, journals } = this.#options;
    const changed = dedupIndex.fates(shard, sinceVersion);
    const replayEnds = journals.replayEnds(shard);
    const frames: Buffer[] = [];
    while (changed.length > 0) {
      const json = JSON.stringify({ devices: changed.splice(0, DEVICES_PER_FRAME_MAX), replayEnds });
      frames.push(Buffer.concat([Buffer.of(shard), Buffer.from(json)]));
    }
    return frames;
  }

  #receive(bytes: Buffer): void {
    const shard = bytes[0] ?? SHARD_COUNT;
    const watermark = shard < SHARD_COUNT ? tryParseJson(bytes.subarray(1), watermarkSchema) : undefined;
    if (watermark === undefined) {
      this.refused++;
      return;
    }
    this.#options.dedupIndex.merge(shard, watermark.devices);
    this.#options.journals.mergeReplayEnds(shard, watermark.replayEnds);
  }
}

import type { Logger } from 'pino';
import { z } from 'zod';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { CHUNK_BYTES, chunkHash, hashSchema } from '../../../core/device/artifacts/index.ts';
import { ARTIFACT_CHANNELS, type PeerId, type Transport } from '../../cluster/transport/index.ts';
import { defineMethod, Rpc } from '../../cluster/transport/rpc/index.ts';
import type { ChunkFiles } from './chunk-files.ts';
import { PeerQueues } from './peer-queues.ts';

/* Chunk transfer between gateways. Requests are RPCs; chunks are streamed, so that they do not block other frames. */

const CHANNEL = ARTIFACT_CHANNELS.chunks;
/** Limit on the chunk hashes in one request. */
const ASKED_MAX = 512;
const ASK_TIMEOUT_MS = 10_000;
const SEND_TIMEOUT_MS = 30_000;
/** Limit on concurrent chunk transfers per peer. A connection allows four streams, which other services need too. */
const IN_FLIGHT_PER_PEER_MAX = 2;

/** Asks which chunks the peer has. With `isRead`, the peer first reads each chunk and verifies its hash. */
const heldMethod = defineMethod({
  name: 'artifact.held',
  request: z.object({ chunks: z.array(hashSchema).max(ASKED_MAX), isRead: z.boolean() }),
  reply: z.object({ held: z.array(z.boolean()) }),
});
/** Asks the peer to stream a chunk before it replies. `isSent` is false if it lacks the chunk. */
const sendMethod = defineMethod({
  name: 'artifact.send',
  request: z.object({ chunk: hashSchema }),
  reply: z.object({ isSent: z.boolean() }),
});
const metaSchema = z.object({ chunk: hashSchema, purpose: z.enum(['keep', 'answer']) });

export interface ExchangeOptions {
  transport: Transport;
  files: ChunkFiles;
  /** Called with the chunks that a peer asks about. */
  onAsked: (chunks: readonly string[]) => void;
  clock: Clock;
  random: Random;
  log: Logger;
}

export class ChunkExchange {
  readonly #options: ExchangeOptions;
  readonly #rpc: Rpc;
  readonly #peerQueues = new PeerQueues(IN_FLIGHT_PER_PEER_MAX);
  /** Callbacks that await a chunk's stream, by peer and chunk hash. */
  readonly #awaited = new Map<string, (bytes: Buffer) => void>();
  readonly #stops: (() => void)[];

  constructor(options: ExchangeOptions) {
    this.#options = options;
    const { transport, files, onAsked } = options;
    this.#rpc = new Rpc({ ...options, channel: ARTIFACT_CHANNELS.calls });
    this.#stops = [
      transport.onStream(CHANNEL, (peer, meta, chunks) => this.#take(peer, meta, chunks)),
      this.#rpc.handle(heldMethod, async ({ chunks, isRead }) => {
        onAsked(chunks);
        const held: boolean[] = [];
        for (const chunk of chunks) held.push(isRead ? (await files.read(chunk)) !== undefined : files.has(chunk));
        return { held };
      }),
      this.#rpc.handle(sendMethod, async ({ chunk }, { peer }) => ({ isSent: await this.#send(peer, chunk) })),
      () => this.#rpc.stop(),
    ];
  }

  /** Idempotent. */
  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** Includes the peers of other sites. */
  peersUp(): PeerId[] {
    return this.#options.transport.peers().flatMap(({ id, isUp }) => (isUp ? [id] : []));
  }

  async heldBy(peer: PeerId, chunks: readonly string[], { isRead = false } = {}): Promise<Set<string>> {
    const all = new Set<string>();
    for (let at = 0; at < chunks.length; at += ASKED_MAX) {
      const asked = chunks.slice(at, at + ASKED_MAX);
      const { held } = await this.#rpc.call(
        peer,
        heldMethod,
        { chunks: asked, isRead },
        { deadlineMs: ASK_TIMEOUT_MS },
      );
      asked.forEach((chunk, index) => {
        if (held[index]) all.add(chunk);
      });
    }
    return all;
  }

  /** Resolves once the chunk is on the peer's disk. */
  async give(peer: PeerId, chunk: string, bytes: Uint8Array): Promise<void> {
    const { transport } = this.#options;
    const meta = Buffer.from(JSON.stringify({ chunk, purpose: 'keep' }));
    await this.#peerQueues.run(peer, () => transport.sendStream(peer, CHANNEL, meta, [bytes]));
  }

  /** Undefined if the peer lacks the chunk. */
  async fetch(peer: PeerId, chunk: string): Promise<Buffer | undefined> {
    const place = `${peer} ${chunk}`;
    let bytes: Buffer | undefined;
    this.#awaited.set(place, (come) => {
      bytes = come;
    });
    try {
      const { isSent } = await this.#rpc.call(peer, sendMethod, { chunk }, { deadlineMs: SEND_TIMEOUT_MS });
      return isSent ? bytes : undefined;
    } finally {
      this.#awaited.delete(place);
    }
  }

  async #send(peer: PeerId, chunk: string): Promise<boolean> {
    const { transport, files } = this.#options;
    return this.#peerQueues.run(peer, async () => {
      const bytes = await files.read(chunk);
      if (bytes === undefined) return false;
      const meta = Buffer.from(JSON.stringify({ chunk, purpose: 'answer' }));
      await transport.sendStream(peer, CHANNEL, meta, [bytes]);
      return true;
    });
  }

  async #take(peer: PeerId, meta: Buffer, chunks: AsyncIterable<Buffer>): Promise<void> {
    const { chunk, purpose } = metaSchema.parse(JSON.parse(meta.toString('utf8')));
    const bytes = await collected(chunks);
    if (purpose === 'answer') {
      if (chunkHash(bytes) !== chunk)
        throw new LatticeError('ARTIFACT_INVALID', `The data does not match the chunk hash ${chunk}.`);
      this.#awaited.get(`${peer} ${chunk}`)?.(bytes);
      return;
    }
    // A slash marks a gateway of another site, which may fetch chunks but not push them.
    if (peer.includes('/')) throw new LatticeError('ARTIFACT_INVALID', 'Chunks cannot be pushed from another site.');
    await this.#options.files.write(chunk, bytes);
  }
}

async function collected(chunks: AsyncIterable<Buffer>): Promise<Buffer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of chunks) {
    bytes += part.length;
    if (bytes > CHUNK_BYTES) throw new LatticeError('ARTIFACT_INVALID', `The chunk exceeds ${CHUNK_BYTES} bytes.`);
    parts.push(part);
  }
  return Buffer.concat(parts);
}

import { promisify } from 'node:util';
import { deflateRaw } from 'node:zlib';
import type { Logger } from 'pino';
import { messageOf } from '../../../core/base/errors/index.ts';
import { packLarge, packMessage, SYNC_BYTES_MAX, type SyncMessage, unpackMessage } from '../../cluster/crdt/index.ts';
import type { Transport } from '../../cluster/transport/index.ts';

const CHANNEL = 'state';
/** Larger messages are streamed, so that they do not block other frames. */
const FRAME_BYTES_MAX = 256 * 1024;
/** Smaller messages are sent uncompressed: on a LAN, compressing a few packets costs more than sending them. */
const DEFLATE_BYTES_MIN = 4 * 1024;
const deflate = promisify(deflateRaw);

export interface GatewayLinkOptions {
  transport: Transport;
  log: Logger;
  onMessage: (from: string, message: SyncMessage) => void;
  onRefused: (from: string, reason: 'invalid' | 'tooLarge') => void;
}

/** Carries CRDT sync messages between the gateways of a site. */
export class GatewayLink {
  readonly #options: GatewayLinkOptions;
  readonly #stops: (() => void)[] = [];
  /** Peers to which a large message is being streamed. Another large message is not sent until the peer requests it again. */
  readonly #streaming = new Set<string>();

  constructor(options: GatewayLinkOptions) {
    this.#options = options;
  }

  start(): void {
    const { transport } = this.#options;
    this.#stops.push(
      transport.onFrame(CHANNEL, (peer, bytes) => this.#take(peer, bytes)),
      transport.onStream(CHANNEL, (peer, _meta, chunks) => this.#takeStream(peer, chunks)),
    );
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  send(to: string, message: SyncMessage): void {
    const { transport } = this.#options;
    const packed = packMessage(message, FRAME_BYTES_MAX, DEFLATE_BYTES_MIN);
    if (Buffer.isBuffer(packed)) transport.send(to, CHANNEL, packed);
    else void this.#sendLarge(to, packed.large);
  }

  async #sendLarge(to: string, bytes: Buffer): Promise<void> {
    if (this.#streaming.has(to)) return;
    this.#streaming.add(to);
    const { transport, log } = this.#options;
    try {
      await transport.sendStream(to, CHANNEL, Buffer.alloc(0), [packLarge(await deflate(bytes, { level: 3 }))]);
    } catch (error) {
      log.debug(
        { peer: to, reason: messageOf(error) },
        'failed to deliver a large CRDT delta; the peer will request it again',
      );
    } finally {
      this.#streaming.delete(to);
    }
  }

  #take(peer: string, bytes: Buffer): void {
    let message: SyncMessage;
    try {
      message = unpackMessage(bytes);
    } catch (error) {
      this.#options.onRefused(peer, 'invalid');
      this.#options.log.warn({ peer, reason: messageOf(error) }, 'rejected CRDT state from another gateway');
      return;
    }
    this.#options.onMessage(peer, message);
  }

  async #takeStream(peer: string, chunks: AsyncIterable<Buffer>): Promise<void> {
    const parts: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of chunks) {
      bytes += chunk.length;
      if (bytes > SYNC_BYTES_MAX) {
        this.#options.onRefused(peer, 'tooLarge');
        throw new RangeError('The incoming CRDT state exceeds the size limit.');
      }
      parts.push(chunk);
    }
    this.#take(peer, Buffer.concat(parts));
  }
}

import { PassThrough } from 'node:stream';
import { crc32 } from 'node:zlib';
import type { Logger } from 'pino';
import { FrameCutter } from '../../core/base/bytes/index.ts';
import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { isForked, tipOf } from '../../core/protocol/index.ts';
import { type Ack, checksumBefore, DATA_HEADER_BYTES, decode, FRAME, openSchema } from './protocol.ts';
import type { CopyFiles, CopyLabel } from './types.ts';

export interface ReceiverOptions {
  origin: string;
  /** The origin's copy on disk, unless it has ended. */
  files: CopyFiles | undefined;
  create: (journal: Pick<CopyLabel, 'incarnation' | 'runs'>, from: number) => Promise<CopyFiles>;
  /** Takes over a copy that will never change again. */
  onEnded: (files: CopyFiles) => void;
  send: (ack: Ack) => void;
  log: Logger;
}

interface Stream extends NonNullable<Ack['stream']> {
  cutter: FrameCutter;
  /** Not yet on disk. The origin's window limits them. */
  frames: Buffer[];
  /** Set once the broker that sends this stream becomes unreachable. */
  isStale?: true;
  checkpoint?: { chunks: PassThrough; saved: Promise<void> } | undefined;
}

const LENGTH_BYTES = 4;

/** Writes one origin's stream to its copy. It decodes no record. */
export class Receiver {
  readonly #options: ReceiverOptions;
  files: CopyFiles | undefined;
  /** A stale copy, which is kept until its replacement is complete. */
  previous: CopyFiles | undefined;
  /** Whether the origin broker has shown, since it was last unreachable, that its journal has lost none of the copy's records. */
  isConfirmed = false;
  #checksum: number | undefined;
  #end = 0;
  #stream: Stream | undefined;
  #fault: string | undefined;
  /** Disk work runs one step at a time: an append after a failed one would get the wrong position. */
  #work: Promise<void> = Promise.resolve();
  #isLoaded = false;

  constructor(options: ReceiverOptions) {
    this.#options = options;
    this.files = options.files;
  }

  get isDamaged(): boolean {
    const log = this.files?.log;
    return log?.gaps.some(({ toPosition }) => toPosition >= log.firstPosition) === true;
  }

  start(): void {
    this.#then(async () => {
      const log = this.files?.log;
      this.#end = log?.durablePosition ?? 0;
      this.#checksum = log && (await checksumBefore(log, this.#end).catch(() => undefined));
      this.#isLoaded = true;
      this.acknowledge();
    });
  }

  /** Resolves when the disk is idle. */
  stop(): Promise<void> {
    this.#endStream(this.#stream);
    return this.#work;
  }

  acknowledge(): void {
    if (!this.#isLoaded) return;
    const { files } = this;
    const stream = this.#stream;
    const checksum = this.isDamaged ? undefined : this.#checksum;
    this.#options.send({
      copy: files && {
        incarnation: files.label.incarnation,
        end: this.#end,
        runs: tipOf({ runs: files.label.runs, end: this.#end })?.runs,
        checksum,
        isComplete: files.hasCheckpoint,
      },
      stream: stream && { id: stream.id, received: stream.received, done: stream.done, isOver: stream.isOver },
      fault: this.#fault,
    });
  }

  onData(datagram: Buffer): void {
    if (datagram.length < DATA_HEADER_BYTES) return;
    const [id, offset] = [datagram.readDoubleBE(0), datagram.readDoubleBE(8)];
    if (offset === 0 && id !== this.#stream?.id) {
      this.#endStream(this.#stream);
      const cutter = new FrameCutter(2 ** 31, (detail) => new LatticeError('LINK_PROTOCOL', detail));
      this.#stream = { id, received: 0, done: 0, isOver: false, cutter, frames: [] };
    }
    const stream = this.#stream;
    if (stream?.id !== id || stream.isOver) return;
    if (offset === stream.received) {
      stream.received += datagram.length - DATA_HEADER_BYTES;
      for (const frame of stream.cutter.feed(datagram.subarray(DATA_HEADER_BYTES))) stream.frames.push(frame);
      this.#then(() => this.#write(stream), stream);
    } else {
      this.#endStream(stream);
      this.acknowledge();
    }
  }

  setHolders(holders: string[] | undefined): void {
    const { files } = this;
    if (files === undefined || holders?.join() === files.label.holders?.join()) return;
    files.label.holders = holders;
    this.#then(async () => this.files?.saveLabel());
  }

  /**
   * Call when the broker whose journal is being replicated becomes unreachable. Ends its stream once the received frames are on disk, so
   * that on reconnecting it must start a new stream, and first compare this replica with its journal.
   */
  onUnreachable(): void {
    const stream = this.#stream;
    this.isConfirmed = false;
    if (stream === undefined || stream.isStale) return;
    stream.isStale = true;
    this.#then(async () => this.#endStream(stream));
  }

  /** Ends the copy, because its origin was removed. */
  retire(): void {
    this.#endStream(this.#stream);
    this.#then(() => this.#setAside().finally(() => this.#release(true)));
  }

  #then(step: () => Promise<void>, stream?: Stream): void {
    this.#work = this.#work.then(step).catch((error: unknown) => {
      const { origin, log } = this.#options;
      if (this.#fault === undefined)
        log.error({ origin, reason: messageOf(error) }, 'cannot write the copy of a journal');
      this.#fault = codeOf(error);
      this.#endStream(stream ?? this.#stream);
      this.acknowledge();
    });
  }

  #endStream(stream: Stream | undefined): void {
    if (stream === undefined) return;
    stream.isOver = true;
    stream.frames = [];
    stream.checkpoint?.chunks.destroy();
  }

  async #write(stream: Stream): Promise<void> {
    while (stream.frames.length > 0) {
      // The records that arrived during a sync share the next one.
      const other = stream.frames.findIndex((frame) => frame[0] !== FRAME.record);
      const frames = stream.frames.splice(0, other === -1 ? stream.frames.length : Math.max(other, 1));
      if (other === 0) await this.#apply(stream, frames[0] as Buffer);
      else await this.#append(frames);
      for (const { length } of frames) stream.done += LENGTH_BYTES + length;
      this.acknowledge();
    }
  }

  async #append(frames: Buffer[]): Promise<void> {
    const runs = frames.map((bytes) => ({ bytes, offsets: Uint32Array.of(1, bytes.length) }));
    this.#end = (await (this.files as CopyFiles).log.appendRuns(runs)) + runs.length;
    this.#checksum = crc32((frames.at(-1) as Buffer).subarray(1));
    if (this.files?.hasCheckpoint) this.#fault = undefined;
  }

  async #apply(stream: Stream, frame: Buffer): Promise<void> {
    const body = frame.subarray(1);
    const files = this.files as CopyFiles;
    if (frame[0] === FRAME.open) return this.#open(stream, body);
    if (frame[0] === FRAME.trim) return files.log.trim(Number(`${body}`));
    if (stream.checkpoint === undefined) {
      const chunks = new PassThrough().on('error', () => {});
      stream.checkpoint = { chunks, saved: files.saveCheckpoint(chunks) };
      // A failure is reported by the await below.
      stream.checkpoint.saved.catch(() => {});
    }
    const { chunks, saved } = stream.checkpoint;
    if (frame[0] === FRAME.checkpoint)
      return Promise.race([saved, new Promise<void>((resolve) => chunks.write(body, () => resolve()))]).catch(
        (error: unknown) => (stream.isOver ? undefined : Promise.reject(error)),
      );
    stream.checkpoint = undefined;
    chunks.end();
    await saved;
    files.hasCheckpoint = true;
    this.#fault = undefined;
    await this.#release(false);
  }

  async #open(stream: Stream, body: Buffer): Promise<void> {
    const open = decode(openSchema, body);
    if (open === undefined || open.judged !== (this.files && this.#end)) return this.#endStream(stream);
    const { incarnation, runs, action, from } = open;
    if (action !== 'continue') await this.#setAside();
    // The origin chose `action` by comparing its journal with the current copy only. So check here whether the journal has diverged from
    // the `previous` copy, as happens when the origin is restored from a backup.
    const end = this.previous?.log.durablePosition ?? 0;
    const isEnded =
      action === 'end' ||
      (action === 'replace' && this.previous?.label.incarnation !== incarnation) ||
      isForked({ runs: this.previous?.label.runs, end }, { runs, end });
    if (isEnded || from === undefined) await this.#release(isEnded);
    if (stream === this.#stream && !stream.isStale) this.isConfirmed = true;
    if (this.previous !== undefined) this.previous.label.holders = undefined;
    if (from === undefined) return this.#endStream(stream);
    if (this.files === undefined) {
      this.files = await this.#options.create({ incarnation, runs }, from);
      this.#end = from;
      this.#checksum = undefined;
    } else if (
      this.files.label.incarnation !== incarnation ||
      `${this.files.label.runs}` !== `${runs}` ||
      this.#fault !== undefined
    ) {
      // After a disk fault, save the label (the copy's metadata) even if it is unchanged, since its last save may have failed.
      Object.assign(this.files.label, { incarnation, runs });
      await this.files.saveLabel();
    }
  }

  async #setAside(): Promise<void> {
    const { files } = this;
    this.files = undefined;
    if (!files?.hasCheckpoint) return files?.delete();
    this.previous = files;
  }

  async #release(isEnded: boolean): Promise<void> {
    const { previous } = this;
    this.previous = undefined;
    if (previous === undefined || !isEnded) return previous?.delete();
    previous.label.isEnded = true;
    this.#options.onEnded(previous);
    await previous.saveLabel();
  }
}

import { hash } from 'node:crypto';
import { statfs } from 'node:fs/promises';
import { LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../../core/base/time/index.ts';
import { type DurableLog, type LogCursor, type LogRecord, openLog } from '../../../../core/base/wal/index.ts';
import { decodePoints, encodePoints } from '../../../../core/hub/points.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import type { TimeSeriesStore } from '../../../outputs/index.ts';
import type { Finding } from '../../../wiring/index.ts';

type Copy = Pick<TimeSeriesStore, 'name' | 'write' | 'volatility'>;
type Options = { directory: string; freeBytesMin: number; clock: Clock };

export const COPY_QUEUE = { bytesMax: 2 ** 30, segmentBytes: 2 ** 24, recordBytesMax: 2 ** 23 };
const READ_BYTES = 64 * 1024;
const RETRY_MS = 2_000;

/** A record is the site's name, a zero byte and the readings. */
function pointsIn({ payload }: LogRecord): Point[] {
  const end = payload.indexOf(0);
  return decodePoints(payload.subarray(end + 1), Buffer.from(payload.subarray(0, end)).toString());
}

/** Keeps sites' readings on disk for the hub's extra outputs, so that a slow or offline one holds up no site. */
export class CopyQueue {
  readonly #log: DurableLog;
  readonly #options: Options;
  readonly #readers: { cursor: LogCursor; done: Promise<void> }[] = [];
  readonly #faults = new Map<Copy, Finding>();
  readonly #stopping = new AbortController();
  #rejected = 0;

  private constructor(log: DurableLog, options: Options) {
    this.#log = log;
    this.#options = options;
  }

  static async open(copies: readonly Copy[], options: Options): Promise<CopyQueue> {
    const log = await openLog({ directory: options.directory, ...COPY_QUEUE }, { clock: options.clock });
    const queue = new CopyQueue(log, options);
    const named = [...Map.groupBy(copies, ({ name }) => name).values()].flatMap((same) =>
      same.map((copy, at) => ({ copy, name: `c${at}${hash('sha1', copy.name).slice(0, 16)}` })),
    );
    const before = await Promise.all(log.cursorNames().map((name) => log.cursor(name)));
    const former = before.filter((cursor) => !named.some(({ name }) => name === cursor.name));
    for (const { copy, name } of named) {
      const known = before.find((cursor) => cursor.name === name);
      const cursor = known ?? (await log.cursor(name));
      // A new output may be an old one at a new address, so it resumes from the oldest abandoned cursor. It must not start earlier, since
      // those records may hold readings that were deleted since.
      if (!known) cursor.advance(Math.min(log.durablePosition, ...former.map(({ position }) => position)));
      await cursor.flush();
      queue.#readers.push({ cursor, done: queue.#follow(copy, cursor) });
    }
    for (const { name } of former) await log.removeCursor(name);
    return queue;
  }

  get bytes(): number {
    return this.#log.bytes;
  }

  /** Resolves once the readings are synced to disk. Rejects if the queue or the disk is full; the site then keeps its readings. */
  async append(site: string, points: readonly Point[]): Promise<void> {
    if (points.length === 0) return;
    if (this.bytes > 2 * COPY_QUEUE.segmentBytes) {
      const { bavail, bsize } = await statfs(this.#options.directory);
      if (bavail * bsize < 2 * this.#options.freeBytesMin)
        throw new LatticeError('DISK_FULL', 'The disk has no room to queue more for the extra outputs.');
    }
    await this.#log.append(Buffer.concat([Buffer.from(`${site}\0`), encodePoints(points)]));
  }

  /** Resolves once every output has the readings queued so far. Rejects with STORE_UNREACHABLE if one is failing. */
  async drained(): Promise<void> {
    const [end, { signal }] = [this.#log.durablePosition, this.#stopping];
    while (this.#readers.some(({ cursor }) => cursor.position < end)) {
      signal.throwIfAborted();
      for (const fault of this.#faults.values()) throw new LatticeError('STORE_UNREACHABLE', fault.reason);
      await delay(this.#options.clock, RETRY_MS, signal);
    }
    await Promise.all(this.#readers.map(({ cursor }) => cursor.flush()));
  }

  findings(): Finding[] {
    const [code, count] = ['HUB_LACKS_READINGS', this.#rejected];
    return [
      ...this.#faults.values(),
      ...(count > 0 ? [findingOf(code, { aspect: 'hub-output-rejected' }, { count })] : []),
      ...(this.#log.gaps.length > 0 ? [findingOf(code, { aspect: 'hub-output-queue' })] : []),
    ];
  }

  async close(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#readers.map(({ done }) => done));
    await this.#log.close();
  }

  async #follow(copy: Copy, cursor: LogCursor): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      try {
        await this.#log.waitBeyond(cursor.position, signal);
        await this.#deliver(copy, cursor, signal);
        await this.#log.trim(cursor.position);
      } catch (error) {
        const subject = { aspect: 'hub-output', store: copy.name } as const;
        this.#faults.set(copy, findingOf('STORE_UNREACHABLE', subject, { cause: messageOf(error) }));
      }
      await delay(this.#options.clock, RETRY_MS, signal);
    }
  }

  async #deliver(copy: Copy, cursor: LogCursor, signal: AbortSignal): Promise<void> {
    const [end, before] = [this.#log.durablePosition, await copy.volatility?.check(signal)];
    let next = cursor.position;
    while (next < end && !signal.aborted) {
      const records = await this.#log.read(next, READ_BYTES);
      const { rejected } = await copy.write(records.flatMap(pointsIn), signal);
      this.#rejected += rejected.length;
      this.#faults.delete(copy);
      next = (records.at(-1)?.position ?? end - 1) + 1;
      if (before === undefined) cursor.advance(next);
    }
    if (before === undefined) return;
    await delay(this.#options.clock, before.flushMs, signal);
    if (!signal.aborted && (await copy.volatility?.check(signal))?.generation === before.generation)
      cursor.advance(next);
  }
}

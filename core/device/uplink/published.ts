import { readFile } from 'node:fs/promises';
import { errnoOf, LatticeError, messageOf } from '../../base/errors/index.ts';
import { writeFileAtomic } from '../../base/files/index.ts';
import { serial } from '../../base/structures/index.ts';
import type { Clock, Timer } from '../../base/time/index.ts';
import { type Span, Spans } from './spans.ts';

/** How often the unpublished positions are saved: rarely, to limit SD card wear. A stale file only costs a check after a crash. */
const FLUSH_INTERVAL_MS = 5_000;
const SPAN = /^(\d{1,15})(?:-(\d{1,15}))?$/;

/**
 * Persists the unpublished log positions: `17` means 17 onward, and `17-40 90` means 17 to 39 plus 90 onward. The log's cursor is
 * not enough: a full log moves it past dropped records, so after a restart published and lost readings would look alike.
 */
export class Published {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #left: Spans;
  #durable: string | undefined;
  #timer: Timer | undefined;
  readonly #writing = serial();

  private constructor(path: string, clock: Clock, left: Spans, durable: string | undefined) {
    this.#path = path;
    this.#clock = clock;
    this.#left = left;
    this.#durable = durable;
  }

  /** Starts at the cursor if the file is missing, damaged or from an earlier log. Rejects with DISK_FAILED. */
  static async open(
    path: string,
    { cursorPosition, nextPosition }: { cursorPosition: number; nextPosition: number },
    clock: Clock,
  ): Promise<Published> {
    const found = await readSpans(path);
    const isKnown = found !== undefined && found.first <= cursorPosition && found.last <= nextPosition;
    const left = isKnown ? found : new Spans([{ from: cursorPosition, to: Number.POSITIVE_INFINITY }]);
    const published = new Published(path, clock, left, isKnown ? textOf(found) : undefined);
    await published.flush();
    return published;
  }

  /** The lowest unpublished log position; all earlier ones are published. */
  get position(): number {
    return this.#left.first;
  }

  get left(): readonly Readonly<Span>[] {
    return this.#left.all;
  }

  note(span: Span): void {
    this.#left.remove(span);
    this.#timer ??= this.#clock.setTimer(FLUSH_INTERVAL_MS, () => {
      this.#timer = undefined;
      // Retried on the next flush; until then the file is merely stale.
      this.flush().catch(() => {});
    });
  }

  /** Rejects with DISK_FAILED. */
  flush(): Promise<void> {
    return this.#writing(() => this.#write());
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    await this.flush();
  }

  async #write(): Promise<void> {
    const text = textOf(this.#left);
    if (text === this.#durable) return;
    try {
      await writeFileAtomic(this.#path, `${text}\n`);
    } catch (error) {
      throw new LatticeError('DISK_FAILED', `${this.#path}: ${messageOf(error)}.`, { cause: error });
    }
    this.#durable = text;
  }
}

function textOf({ all }: Spans): string {
  return all.map(({ from, to }) => (Number.isFinite(to) ? `${from}-${to}` : `${from}`)).join(' ');
}

async function readSpans(path: string): Promise<Spans | undefined> {
  let text: string;
  try {
    text = (await readFile(path, 'utf8')).trim();
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return undefined;
    throw new LatticeError('DISK_FAILED', `${path}: ${messageOf(error)}.`, { cause: error });
  }
  const spans = text.split(' ').map((part): Span | undefined => {
    const [, from, to] = SPAN.exec(part) ?? [];
    return from === undefined
      ? undefined
      : { from: Number(from), to: to === undefined ? Number.POSITIVE_INFINITY : Number(to) };
  });
  const isWhole = spans.every((span, at) => {
    const next = spans[at + 1];
    return (
      span !== undefined &&
      span.from < span.to &&
      (next === undefined ? span.to === Number.POSITIVE_INFINITY : span.to < next.from)
    );
  });
  return isWhole ? new Spans(spans as Span[]) : undefined;
}

import { HOUR_MS, type Span, union } from '../../../core/base/time/index.ts';

/*
 * Answers "which readings were written after this cursor?" in bounded space, for all consumers at once. The newest writes are known
 * exactly. Older ones are summarized in marks, which are merged as they age, so the answer may include more but never less.
 *
 * A cursor is a stamp: the time of a write in µs, made to rise. The write-ahead log has that time, so replay gives the same stamps, and a
 * store whose folder was rolled back continues above the cursors that it has handed out.
 */

/** The key under which a mark has the times of all series. */
export const EVERY_SERIES = '';
const RECENT_MAX = 65_536;
const MARK_WRITES = 1_024;
const MARKS_MAX = 64;
const MARK_KEYS_MAX = 64;
const REMOVALS_MAX = 16;
const SPANS_MAX = 8;

type Changes = Map<string, Span[]>;
type Write = { stamp: number; key: string; fromMs: number; toMs: number };
type Mark = { first: number; last: number; changes: [string, Span[]][] };
type Saved = { id: string; marks?: Mark[]; removals?: Mark[]; cutoff?: [stamp: number, keptFromMs: number] };

export class WriteHistory {
  readonly id: string;
  /** The stamp of the newest write. */
  stamp: number;
  #next = 0;
  #marks: Mark[];
  #recent: Write[] = [];
  #removals: Mark[];
  /** The last change of the retention, and the latest cutoff before such a change. */
  #cutoff: Saved['cutoff'];

  /** `saved` is the result of `save`, or `{ id }` as JSON. */
  constructor(saved: string) {
    const { id, marks = [], removals = [], cutoff } = JSON.parse(saved) as Saved;
    this.id = id;
    this.#marks = marks;
    this.#removals = removals;
    this.#cutoff = cutoff;
    this.stamp = Math.max(marks.at(-1)?.last ?? 0, removals.at(-1)?.last ?? 0, cutoff?.[0] ?? 0);
  }

  save(): string {
    const marks = summarized(this.#marks, this.#recent);
    return JSON.stringify({ id: this.id, marks, removals: this.#removals, cutoff: this.#cutoff });
  }

  /** Call before each request's writes. */
  begin(nowMs: number): void {
    this.#next = Math.max(this.stamp + 1, Math.round(nowMs) * 1_000);
  }

  note(key: string, fromMs: number, toMs = fromMs + 1): void {
    this.stamp = this.#next;
    if (this.#recent.push({ stamp: this.stamp, key, fromMs, toMs }) > RECENT_MAX)
      this.#marks = summarized(this.#marks, this.#recent.splice(0, RECENT_MAX / 4));
  }

  /** Records a DELETE or DROP. Without `keys`, it concerns all series. */
  noteRemoval(keys: readonly string[] | undefined, span: Span): void {
    const stamp = ++this.stamp;
    const named = keys && keys.length <= MARK_KEYS_MAX ? keys : [EVERY_SERIES];
    const all = this.#removals;
    if (all.push({ first: stamp, last: stamp, changes: named.map((key) => [key, [span]]) }) > REMOVALS_MAX)
      all.splice(0, 2, markOf(all[0]!.first, all[1]!.last, changesIn(all.slice(0, 2))));
  }

  /** Call before the retention changes: a longer one does not bring back what has expired. */
  noteCutoff(keptFromMs: number): void {
    this.#cutoff = [++this.stamp, Math.max(keptFromMs, this.#cutoff?.[1] ?? keptFromMs)];
  }

  /** The times, by series key, that include all removals after the cursor. */
  removedSince(cursor: number): Changes {
    return changesIn(this.#removals.filter(({ last }) => last > cursor));
  }

  /** The cutoff of a retention that was replaced after the cursor. */
  cutoffSince(cursor: number): number {
    return this.#cutoff && this.#cutoff[0] > cursor ? this.#cutoff[1] : -Infinity;
  }

  /** The times, by series key, that include all writes after the cursor. */
  since(cursor: number): Changes {
    const changes = changesIn(this.#marks.filter(({ last }) => last > cursor));
    for (const { key, fromMs, toMs } of this.recentSince(cursor)) add(changes, key, [fromMs, toMs]);
    return changes;
  }

  /** Those writes after the cursor that are known exactly. */
  recentSince(cursor: number): Write[] {
    return this.#recent.slice(this.#recent.findLastIndex(({ stamp }) => stamp <= cursor) + 1);
  }

  /** About when the first write after the cursor was made. */
  firstMsSince(cursor: number): number | undefined {
    const first = this.#marks.find(({ last }) => last > cursor)?.first ?? this.recentSince(cursor)[0]?.stamp;
    return first && Math.floor(Math.max(first, cursor) / 1_000);
  }
}

function add(changes: Changes, key: string, [fromMs, toMs]: Span): void {
  const spans = changes.getOrInsertComputed(key, () => []);
  const last = spans.at(-1);
  // Live readings of many devices arrive nearly in order, and need one span.
  if (last && key === EVERY_SERIES && fromMs >= last[0] && fromMs <= last[1] + 1_000) last[1] = Math.max(last[1], toMs);
  else if (spans.push([fromMs, toMs]) > 2 * SPANS_MAX) changes.set(key, union(spans, [], SPANS_MAX));
}

function changesIn(marks: Mark[]): Changes {
  const all: Changes = new Map();
  for (const { changes } of marks) for (const [key, spans] of changes) for (const span of spans) add(all, key, span);
  return all;
}

function markOf(first: number, last: number, changes: Changes): Mark {
  for (const [key, spans] of [...changes].slice(MARK_KEYS_MAX)) {
    changes.delete(key);
    for (const span of spans) add(changes, EVERY_SERIES, span);
  }
  return { first, last, changes: [...changes] };
}

/** Appends marks for the writes. Beyond MARKS_MAX, merges the neighbours that are shortest for their age. */
function summarized(known: Mark[], writes: Write[]): Mark[] {
  const marks = [...known];
  for (let at = 0; at < writes.length; at += MARK_WRITES) {
    const [part, changes] = [writes.slice(at, at + MARK_WRITES), new Map() as Changes];
    // A late reading keeps its series, so that one device's import does not mark those times for all devices.
    for (const { stamp, key, fromMs, toMs } of part)
      add(changes, Math.abs(stamp / 1_000 - fromMs) > HOUR_MS ? key : EVERY_SERIES, [fromMs, toMs]);
    marks.push(markOf(part[0]!.stamp, part.at(-1)!.stamp, changes));
  }
  while (marks.length > MARKS_MAX) {
    const end = marks.at(-1)!.last + 1;
    const shares = marks.slice(1).map(({ last }, at) => (last - marks[at]!.first) / (end - marks[at]!.first));
    const at = shares.indexOf(Math.min(...shares));
    marks.splice(at, 2, markOf(marks[at]!.first, marks[at + 1]!.last, changesIn(marks.slice(at, at + 2))));
  }
  return marks;
}

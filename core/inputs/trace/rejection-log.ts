import { type Rejection, TRACE_LIMITS } from '../../protocol/index.ts';

export type Occurrence = Omit<Rejection, 'firstMs' | 'count'>;

const SUBJECTS_MAX = 1_000;
const ENTRIES_PER_SUBJECT_MAX = 16;

/** Truncates a long text by copying it, since a slice would keep the whole string in memory. */
export function clip(text: string): string {
  const { textLengthMax } = TRACE_LIMITS;
  return text.length <= textLengthMax ? text : `${Buffer.from(text.slice(0, textLengthMax - 1)).toString()}…`;
}

/** Recent rejections by subject, in memory. At a limit the least recent subject or entry is forgotten. */
export class RejectionLog {
  readonly #bySubject = new Map<string, Rejection[]>();

  add(subject: string, occurrence: Occurrence): void {
    const { code, stage, atMs, reason } = occurrence;
    const topic = occurrence.topic === undefined ? undefined : clip(occurrence.topic);
    const entries = this.#bySubject.get(subject) ?? [];
    const at = entries.findIndex((each) => each.code === code && each.stage === stage && each.topic === topic);
    const [{ firstMs = atMs, count = 0 } = {}] = at < 0 ? [] : entries.splice(at, 1);
    entries.push({ ...occurrence, topic, reason: clip(reason), firstMs, count: count + 1 });
    if (entries.length > ENTRIES_PER_SUBJECT_MAX) entries.shift();
    this.#bySubject.delete(subject);
    if (this.#bySubject.size >= SUBJECTS_MAX) this.#bySubject.delete(this.#bySubject.keys().next().value as string);
    this.#bySubject.set(subject, entries);
  }

  of(subject: string): readonly Rejection[] {
    return this.#bySubject.get(subject) ?? [];
  }

  /** The latest matching entries. */
  find(matches: (rejection: Rejection, subject: string) => boolean): Rejection[] {
    return [...this.#bySubject]
      .flatMap(([subject, entries]) => entries.filter((entry) => matches(entry, subject)))
      .sort((one, other) => other.atMs - one.atMs)
      .slice(0, 2 * ENTRIES_PER_SUBJECT_MAX);
  }
}

const MARKS_MAX = 512;
/** The maximum time between two samples of the journal's end, as a fraction of their age. */
const RESOLUTION = 1 / 16;

/** The journal's end was `position` during this span of monotonic time. */
interface Mark {
  fromMs: number;
  untilMs: number;
  position: number;
}

/**
 * Samples the journal's end over time, more sparsely with age. A week takes a few hundred marks and gives a record's age to
 * within a sixteenth.
 */
export class AgeMarks {
  readonly #ageMsMax: number;
  #marks: Mark[] = [];

  constructor(ageMsMax: number) {
    this.#ageMsMax = ageMsMax;
  }

  note(nowMs: number, position: number): void {
    const last = this.#marks.at(-1);
    if (last?.position === position) {
      last.untilMs = nowMs;
      return;
    }
    this.#marks.push({ fromMs: nowMs, untilMs: nowMs, position });
    if (this.#marks.length > MARKS_MAX) this.#thinOut(nowMs);
  }

  /** The position below which all records exceed the age limit, if any. */
  expired(nowMs: number): number | undefined {
    let expired: number | undefined;
    while (this.#marks.length > 0 && nowMs - (this.#marks[0]?.fromMs ?? nowMs) > this.#ageMsMax) {
      expired = this.#marks.shift()?.position;
    }
    return expired;
  }

  /** An upper bound on the age of the record at `position`; a lower bound if the record predates the first sample. */
  ageMs(nowMs: number, position: number): number {
    const written = this.#marks.findLast((mark) => mark.position <= position);
    const sinceMs = written === undefined ? this.#marks[0]?.fromMs : written.untilMs;
    return sinceMs === undefined ? 0 : Math.max(0, nowMs - sinceMs);
  }

  #thinOut(nowMs: number): void {
    const kept: Mark[] = [];
    this.#marks.forEach((mark, index) => {
      const [before, after] = [kept.at(-1), this.#marks[index + 1]];
      const isNeeded =
        before === undefined ||
        after === undefined ||
        after.fromMs - before.untilMs > (nowMs - after.fromMs) * RESOLUTION;
      if (isNeeded) kept.push(mark);
    });
    this.#marks = kept;
  }
}

import { dominates, joinVectors, meetVectors, type VersionVector } from '../core/index.ts';
import type { Report } from './messages.ts';

/**
 * Tracks which writes every replica has seen (causal stability: Baquero, Almeida, Shoker 2017, "Pure operation-based replicated
 * data types"). A report counts only once we cover the reporter's version; until then, a write concurrent with a removal might be
 * in flight.
 */
export class Stability {
  readonly #counted = new Map<string, VersionVector>();
  readonly #waiting = new Map<string, Report>();
  /**
   * Names of the replicas that must all have seen a write before it is stable. Undefined, so that nothing is stable, until the
   * members are known.
   */
  #required: readonly string[] | undefined;

  require(names: readonly string[]): void {
    this.#required = names;
    const kept = new Set(names);
    for (const name of [...this.#counted.keys(), ...this.#waiting.keys()]) {
      if (kept.has(name)) continue;
      this.#counted.delete(name);
      this.#waiting.delete(name);
    }
  }

  note(report: Report, known: VersionVector): void {
    if (this.#required?.includes(report.of) !== true) return;
    if (dominates(known, report.at)) {
      this.#count(report);
      // Defer the report until we have caught up with its sender. Keep an earlier deferred report, which becomes usable sooner.
    } else if (!this.#waiting.has(report.of)) {
      this.#waiting.set(report.of, report);
    }
  }

  /** Accepts the deferred reports whose sender's version we have now caught up with. */
  review(known: VersionVector): void {
    for (const [of, report] of this.#waiting) {
      if (!dominates(known, report.at)) continue;
      this.#waiting.delete(of);
      this.#count(report);
    }
  }

  /** The writes that are on disk both here (`durable`) and at all required replicas; empty until all of them have reported. */
  stable(durable: VersionVector): VersionVector {
    return this.#meet(durable, this.#required);
  }

  /** The writes that are on disk at every gateway of our own site; empty until all of them have reported. */
  stableOfSite(durable: VersionVector): VersionVector {
    return this.#meet(
      durable,
      this.#required?.filter((name) => !name.includes('/')),
    );
  }

  /** Whether that replica has reported these writes to be on its disk. */
  has(name: string, vector: VersionVector): boolean {
    return dominates(this.#counted.get(name) ?? new Map(), vector);
  }

  get required(): readonly string[] | undefined {
    return this.#required;
  }

  /** The required replicas that have not reported yet. */
  missing(): string[] {
    return this.#required?.filter((name) => !this.#counted.has(name)) ?? [];
  }

  #meet(durable: VersionVector, names: readonly string[] | undefined): VersionVector {
    if (names === undefined) return new Map();
    const vectors: VersionVector[] = [durable];
    for (const name of names) {
      const vector = this.#counted.get(name);
      if (vector === undefined) return new Map();
      vectors.push(vector);
    }
    return meetVectors(vectors);
  }

  #count({ of, vector }: Report): void {
    this.#counted.set(of, joinVectors(this.#counted.get(of) ?? new Map(), vector));
  }
}

import { dominates, joinVectors, meetVectors, type VersionVector } from '../core/index.ts';
import type { Report } from './messages.ts';

/**
 * What everybody knows (Baquero, Almeida, Shoker 2017, "Pure operation-based replicated data types", causal stability). A report counts once
 * what the reporter knew is known here: until then, a write might be on its way that was made without knowing of a removal.
 */
export class Stability {
  readonly #counted = new Map<string, VersionVector>();
  readonly #waiting = new Map<string, Report>();
  /** Undefined until it is known who they are: nothing is stable then. */
  #required: readonly string[] | undefined;

  /** Who has to know, this replica left out. */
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
      // One that waited for longer may count by now, and says less.
    } else if (!this.#waiting.has(report.of)) {
      this.#waiting.set(report.of, report);
    }
  }

  /** Looks again at the reports that waited for more to be known here. */
  review(known: VersionVector): void {
    for (const [of, report] of this.#waiting) {
      if (!dominates(known, report.at)) continue;
      this.#waiting.delete(of);
      this.#count(report);
    }
  }

  /** What the required and this replica, which has `durable` on its disk, all know; nothing while one has not reported. */
  stable(durable: VersionVector): VersionVector {
    return this.#meet(durable, this.#required);
  }

  /** The same, of the gateways of the own site alone. */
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

  /** Undefined until it is known. */
  get required(): readonly string[] | undefined {
    return this.#required;
  }

  /** Names of those who have not reported yet. */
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

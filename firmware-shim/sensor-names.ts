import { z } from 'zod';
import { errnoOf, messageOf } from '../core/errors/index.ts';
import { readProtectedFile, writeProtectedFile } from '../core/files/index.ts';
import { READING_LIMITS } from '../core/protocol/index.ts';

const savedSchema = z.array(z.tuple([z.string(), z.string()]));

/**
 * What each sensor is called in readings: the first of a kind by the metric's plain name, further ones `_2`, `_3`. A name belongs to a
 * sensor for good, also while that is unplugged, or the values of two would be mixed. There are as many as a reading may have metrics;
 * beyond, a new sensor gets the place of one that is away.
 */
export class SensorNames {
  /** By sensor, in the order in which they were found. */
  readonly #names: Map<string, string>;
  readonly #path: string | undefined;
  #isSaved = true;

  constructor(names: readonly (readonly [string, string])[] = [], path?: string) {
    this.#names = new Map(names);
    this.#path = path;
  }

  /** A file that cannot be read counts as none. */
  static async open(path: string, onDamaged: (reason: string) => void): Promise<SensorNames> {
    try {
      return new SensorNames(savedSchema.parse(JSON.parse((await readProtectedFile(path)).toString())), path);
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') onDamaged(messageOf(error));
      return new SensorNames([], path);
    }
  }

  entries(): Iterable<[sensor: string, name: string]> {
    return this.#names;
  }

  /** `present` are all sensors that are there. Undefined when there are too many of them. */
  nameOf(sensor: string, metric: string, present: ReadonlySet<string>): string | undefined {
    const known = this.#names.get(sensor);
    if (known !== undefined) return known;
    if (this.#names.size >= READING_LIMITS.metricsMax) {
      const away = [...this.#names.keys()].find((other) => !present.has(other));
      if (away === undefined) return undefined;
      this.#names.delete(away);
    }
    const taken = new Set(this.#names.values());
    let name = metric;
    for (let number = 2; taken.has(name); number++) name = `${metric}_${number}`;
    this.#names.set(sensor, name);
    this.#isSaved = false;
    return name;
  }

  /** Makes new names durable. Rejects as the disk does; then it is tried again the next time. */
  async save(): Promise<void> {
    if (this.#isSaved || this.#path === undefined) return;
    this.#isSaved = true;
    try {
      await writeProtectedFile(this.#path, `${JSON.stringify([...this.#names])}\n`);
    } catch (error) {
      this.#isSaved = false;
      throw error;
    }
  }
}

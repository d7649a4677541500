import { z } from 'zod';
import { errnoOf, messageOf } from '../core/base/errors/index.ts';
import { readProtectedFile, writeProtectedFile } from '../core/base/files/index.ts';
import { serial } from '../core/base/structures/index.ts';
import { PAYLOAD_LIMITS, READING_LIMITS } from '../core/protocol/index.ts';

/** Starts the key of a field from a serial port or command. */
export const INPUT_PREFIX = 'input ';

const savedSchema = z.array(z.tuple([z.string(), z.string()]));

/**
 * Assigns metric names to sensors: the plain name for the first of a kind, then `_2`, `_3`. A sensor keeps its name while
 * unplugged, so that series never mix. At the per-reading metric limit, a new sensor replaces an absent one.
 */
export class SensorNames {
  /** Keyed by sensor, in discovery order. */
  readonly #names: Map<string, string>;
  readonly #path: string | undefined;
  #isSaved = true;
  readonly #saving = serial();

  constructor(names: readonly (readonly [string, string])[] = [], path?: string) {
    this.#names = new Map(names);
    this.#path = path;
  }

  /** An unreadable file is treated as empty. */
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

  /**
   * Returns the sensor's metric name, assigning one if needed; undefined if there are too many. `present` has all connected
   * sensors. The fields of inputs have a limit of their own, and are never replaced.
   */
  nameOf(sensor: string, metric: string, present?: ReadonlySet<string>): string | undefined {
    const known = this.#names.get(sensor);
    if (known !== undefined) return known;
    const isInput = sensor.startsWith(INPUT_PREFIX);
    const others = [...this.#names.keys()].filter((other) => other.startsWith(INPUT_PREFIX) === isInput);
    if (others.length >= (isInput ? PAYLOAD_LIMITS.fieldsMax : READING_LIMITS.metricsMax)) {
      const absent = others.find((other) => present?.has(other) === false);
      if (absent === undefined) return undefined;
      this.#names.delete(absent);
    }
    const taken = new Set(this.#names.values());
    let name = metric;
    for (let number = 2; taken.has(name); number++) name = `${metric}_${number}`;
    this.#names.set(sensor, name);
    this.#isSaved = false;
    return name;
  }

  /** Persists new names. After a disk error, the next call retries. */
  async save(): Promise<void> {
    const path = this.#path;
    if (this.#isSaved || path === undefined) return;
    this.#isSaved = true;
    // One write at a time, so that an earlier list cannot replace a later one.
    const written = this.#saving(() => writeProtectedFile(path, `${JSON.stringify([...this.#names])}\n`));
    try {
      await written;
    } catch (error) {
      this.#isSaved = false;
      throw error;
    }
  }
}

import { decodePoll, type Point, type Poll, stateEncoder } from '../../../core/inputs/polling/index.ts';
import { valuesOf } from '../../../core/protocol/index.ts';

/** Makes a polled device's `state` messages, so that no field keeps a value that the device has stopped giving. */
export class StateMessages {
  readonly #points: readonly Point[];
  readonly #encode: ReturnType<typeof stateEncoder>;
  readonly #liveFields: () => string[];
  /** The stored names of the last poll's fields. */
  #fields: string[] | undefined;

  /** `liveFields` lists the device's fields that have a value, which may be from earlier settings or another gateway. */
  constructor(points: readonly Point[], liveFields: () => string[]) {
    this.#points = points;
    this.#encode = stateEncoder(points);
    this.#liveFields = liveFields;
  }

  /** The poll comes last. Before it are nulls for the fields that have left the response or the map. */
  ofPoll({ values, payload, issues }: Poll, nowMs: number): (string | Uint8Array)[] {
    const message = payload ?? this.#encode(values, false, issues);
    if (payload === undefined && this.#fields !== undefined) return [message];
    const stored = payload === undefined ? (decodePoll(Buffer.from(message), nowMs).map(valuesOf)[0] ?? {}) : values;
    const gone = (this.#fields ?? this.#liveFields()).filter((name) => !Object.hasOwn(stored, name));
    this.#fields = Object.keys(stored);
    return [...this.#nulls(gone), message];
  }

  ofFailure(): string[] {
    const points = this.#points.map(({ name }) => name);
    return this.#nulls(this.#fields ?? (points.length > 0 ? points : this.#liveFields()));
  }

  #nulls(names: readonly string[]): string[] {
    return names.length === 0 ? [] : [this.#encode(Object.fromEntries(names.map((name) => [name, null])), true)];
  }
}

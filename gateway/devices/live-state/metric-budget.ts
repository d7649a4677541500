import { METRICS, PAYLOAD_LIMITS } from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { DEVICES, metricOf } from './places.ts';

/** Only devices with fewer metric names than this may add names once the fleet has used half of its limit on names. */
const SMALL_DEVICE_NAMES = 64;
/** The fleet's metric names are recounted this often, to notice those that other gateways add or remove. */
const RECOUNT_MS = 10_000;

type Doc = ReturnType<SharedState['state']['doc']>;

/**
 * Limits the number of distinct metric names, since each becomes a field in the store's shared schema. The names in use are read
 * from the CRDT state, so the limits survive restarts and failovers.
 */
export class MetricBudget {
  readonly #state: SharedState['state'];
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #namesMax: number;
  #names = new Set<string>();
  #countedMs = Number.NEGATIVE_INFINITY;

  constructor(state: SharedState['state'], clock: Pick<Clock, 'monotonicMs'>, namesMax: number) {
    this.#state = state;
    this.#clock = clock;
    this.#namesMax = namesMax;
  }

  /** Admits names that are new to the device `key`. Returns the reasons for refused names. */
  admit(key: string, names: readonly string[]): Map<string, string> {
    const refused = new Map<string, string>();
    let used = namesOf(this.#state.doc(DEVICES, key)).length;
    for (const name of names) {
      const reason = Object.hasOwn(METRICS, name) ? undefined : this.#refusal(name, used);
      if (reason !== undefined) refused.set(name, reason);
      else {
        this.#names.add(name);
        used++;
      }
    }
    return refused;
  }

  #refusal(name: string, used: number): string | undefined {
    if (used >= PAYLOAD_LIMITS.fieldsMax)
      return `exceeds the limit of ${PAYLOAD_LIMITS.fieldsMax} metric names per device`;
    if (!this.#names.has(name)) this.#recount();
    const limit = used < SMALL_DEVICE_NAMES ? this.#namesMax : this.#namesMax / 2;
    if (this.#names.has(name) || this.#names.size < limit) return undefined;
    return "exceeds the fleet's limit of metric names (state.metricNamesMax)";
  }

  #recount(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#countedMs < RECOUNT_MS) return;
    this.#countedMs = nowMs;
    this.#names = new Set([...this.#state.docs(DEVICES)].flatMap(namesOf));
  }
}

function namesOf(doc: Doc): string[] {
  return [...(doc?.leaves() ?? [])].flatMap(({ leaf, value }) => (value === undefined ? [] : (metricOf(leaf) ?? [])));
}

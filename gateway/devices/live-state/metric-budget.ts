import { type Quota, Quotas } from '../../../core/collections/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { DEVICES_MAX } from '../../../core/process/index.ts';
import { countWork, METRICS, PAYLOAD_LIMITS } from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { ACCOUNT_LEAF, DEVICES, INPUT_LEAF, metricOf, SEEN_LEAF } from './places.ts';

/** Only devices with fewer metric names than this may add names once the fleet has used half of its limit on names. */
const SMALL_DEVICE_NAMES = 64;
/** The fleet's metric names are recounted this often, to notice those that other gateways add or remove. */
const RECOUNT_MS = 10_000;
/** A recount reads every device, so a large fleet's are further apart. */
const RECOUNT_MS_PER_DEVICE = 5;
/** The cost of a name that is new to its device or to the fleet, in the units of `spend`. */
const NAME_WORK = { device: 300, fleet: 1_500 };

type Doc = ReturnType<SharedState['state']['doc']>;

export interface MetricBudgetOptions {
  state: Pick<SharedState['state'], 'doc' | 'docs'>;
  clock: Pick<Clock, 'monotonicMs'>;
  namesMax: number;
  set: (key: string, leaf: string, value: string) => void;
}

/**
 * Limits the distinct metric names, since each becomes a field in the store's shared schema, and the devices that hubs add. Both are
 * counted from the CRDT state, so the limits survive restarts and failovers.
 */
export class MetricBudget {
  readonly quotas = new Quotas();
  readonly #options: MetricBudgetOptions;
  readonly #nameQuota: Quota;
  readonly #deviceQuota = this.quotas.of('devices of hubs', DEVICES_MAX);
  readonly #names = new Set<string>();
  #recountMs: number | undefined;

  constructor(options: MetricBudgetOptions) {
    this.#options = options;
    this.#nameQuota = this.quotas.of('metric names', options.namesMax);
  }

  /** Charges a device that the site does not know yet to the hub that reports it. Throws QUOTA_EXCEEDED. */
  admitDevice(key: string, account: string): void {
    const doc = this.#options.state.doc(DEVICES, key);
    if ([ACCOUNT_LEAF, SEEN_LEAF, INPUT_LEAF].some((leaf) => doc?.leaf(leaf)?.value !== undefined)) return;
    this.#recount();
    if (!this.#deviceQuota.take(account))
      throw new LatticeError('QUOTA_EXCEEDED', `"${account}" has added too many devices.`);
    this.#options.set(key, ACCOUNT_LEAF, account);
  }

  /** Admits names that are new to the device `key`. Returns the reasons for refused names. */
  admit(key: string, names: readonly string[], account: string): Map<string, string> {
    const refused = new Map<string, string>();
    countWork(NAME_WORK.device * names.length);
    let used = namesOf(this.#options.state.doc(DEVICES, key)).length;
    for (const name of names) {
      const reason = Object.hasOwn(METRICS, name) ? undefined : this.#take(key, name, used, account);
      if (reason === undefined) used++;
      else {
        refused.set(name, reason);
        this.#nameQuota.noteRefusal(account);
      }
    }
    return refused;
  }

  /** Returns the reason if the name is refused. */
  #take(key: string, name: string, used: number, account: string): string | undefined {
    if (used >= PAYLOAD_LIMITS.fieldsMax)
      return `exceeds the limit of ${PAYLOAD_LIMITS.fieldsMax} metric names per device`;
    if (!this.#names.has(name)) this.#recount();
    if (this.#names.has(name)) return undefined;
    const quota = this.#nameQuota;
    if (used < SMALL_DEVICE_NAMES ? !quota.allows(account) : quota.used >= quota.max / 2)
      return "exceeds the fleet's limit of metric names (state.metricNamesMax)";
    countWork(NAME_WORK.fleet);
    this.#add(name, account);
    if (account !== deviceOf(key)) this.#options.set(key, ACCOUNT_LEAF, account);
    return undefined;
  }

  #add(name: string, account: string): void {
    if (!this.#names.has(name)) this.#nameQuota.add(account, 1);
    this.#names.add(name);
  }

  /** A name is charged to the account of the first device that has it. */
  #recount(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < (this.#recountMs ?? nowMs)) return;
    for (const counted of [this.#names, this.#nameQuota, this.#deviceQuota]) counted.clear();
    const docs = [...this.#options.state.docs(DEVICES)];
    for (const doc of docs) {
      const account = doc.leaf(ACCOUNT_LEAF)?.value as string | undefined;
      if (account !== undefined) this.#deviceQuota.add(account, 1);
      for (const name of namesOf(doc)) this.#add(name, account ?? deviceOf(doc.key));
    }
    this.#recountMs = nowMs + Math.max(RECOUNT_MS, docs.length * RECOUNT_MS_PER_DEVICE);
  }
}

const deviceOf = (key: string): string => key.slice(key.indexOf('/') + 1);

function namesOf(doc: Doc): string[] {
  const names = [...(doc?.leaves() ?? [])].map(({ leaf, value }) => (value === undefined ? undefined : metricOf(leaf)));
  return names.filter((name) => name !== undefined);
}

import { LatticeError } from '../../../core/base/errors/index.ts';
import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import { type Quota, Quotas, RecentRefusals } from '../../../core/base/structures/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { countWork, isProbe, METRICS, PAYLOAD_LIMITS } from '../../../core/protocol/index.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { type DeviceDoc, evictionOrder, type PasserBy, passerBy } from './passers-by.ts';
import { ACCOUNT_LEAF, DEVICES, INPUT_LEAF, metricOf, SEEN_LEAF } from './places.ts';

/** Only devices with fewer metric names than this may add names once the fleet has used half of its limit on names. */
const SMALL_DEVICE_NAMES = 64;
/** The fleet's metric names are recounted this often, to notice those that other gateways add or remove. */
const RECOUNT_MS = 10_000;
/** The pause between recounts grows by this much per device, since a recount reads every device. */
const RECOUNT_MS_PER_DEVICE = 5;
/** The processing cost of a metric name that is new to its device or to the fleet, in the units of core/protocol/payload/budget.ts. */
const NAME_WORK = { device: 300, fleet: 1_500 };
/**
 * Above this fraction of the limit on devices, documents or metric names, passers-by are evicted: long-silent devices that were only seen
 * in passing (see passers-by.ts). `lattice status` warns only at a higher fraction.
 */
const CROWDED_SHARE = 0.75;
/**
 * Passers-by are exempt from the device limit, up to this fraction of that limit, so that a new device need not wait for their eviction.
 */
const UNCHARGED_SHARE = 1 / 8;

export interface MetricBudgetOptions {
  state: Pick<SharedState['state'], 'doc' | 'docs' | 'sizes'>;
  clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  docsMax: number;
  namesMax: number;
  set: (key: string, leaf: string, value: string) => void;
}

/**
 * Limits the distinct metric names, since each becomes a field in the store's shared schema, and the devices that hubs add. Both are
 * counted from the CRDT state, so the limits survive restarts and failovers.
 */
export class MetricBudget {
  readonly quotas = new Quotas();
  /** The recent refusals and their reasons, keyed by `site/device`. */
  readonly refused: RecentRefusals<Finding>;
  readonly #options: MetricBudgetOptions;
  readonly #nameQuota: Quota;
  readonly #deviceQuota = this.quotas.of('devices of hubs', DEVICES_MAX);
  readonly #names = new Set<string>();
  #recountMs: number | undefined;

  constructor(options: MetricBudgetOptions) {
    this.#options = options;
    this.refused = new RecentRefusals(options.clock);
    this.#nameQuota = this.quotas.of('metric names', options.namesMax);
  }

  /** Counts a device that is new to the site against the quota of `account`, the hub that publishes for it. Throws QUOTA_EXCEEDED. */
  admitDevice(key: string, account: string): void {
    const doc = this.#options.state.doc(DEVICES, key);
    if ([ACCOUNT_LEAF, SEEN_LEAF, INPUT_LEAF].some((leaf) => doc?.leaf(leaf)?.value !== undefined)) return;
    this.#recount();
    if (!this.#deviceQuota.take(account)) {
      this.noteRefused(key, 'is refused');
      throw new LatticeError('QUOTA_EXCEEDED', `"${account}" has added too many devices.`);
    }
    this.#options.set(key, ACCOUNT_LEAF, account);
  }

  noteRefused(key: string, effect: 'is refused' | 'is not listed'): void {
    const name = deviceOf(key);
    if (!isProbe(name)) this.refused.note(key, findingOf('DEVICE_REFUSED', { key }, { name, effect }));
  }

  /** Marks the cached counts of devices and metric names as due for a recount. Call it after devices were removed. */
  invalidate(): void {
    this.#recountMs = undefined;
  }

  metricsOf(key: string): string[] {
    return namesOf(this.#options.state.doc(DEVICES, key));
  }

  passersBy(site: string): (PasserBy & { device: string })[] {
    const nowMs = this.#options.clock.wallMs();
    return [...this.#options.state.docs(DEVICES)].flatMap((doc) => {
      const found = passerBy(doc, nowMs);
      return found && doc.key.startsWith(`${site}/`) ? { ...found, device: deviceOf(doc.key) } : [];
    });
  }

  /** The transient devices (see passers-by.ts) to evict in order to leave room for new devices, CRDT documents and metric names. */
  surplus(site: string, isKept: (device: string) => boolean = () => false): string[] {
    const { state, docsMax, namesMax } = this.#options;
    const candidates = this.passersBy(site).filter(({ device }) => !isKept(device));
    if (candidates.length === 0) return [];
    const docs = [...state.docs(DEVICES)];
    // Counts only documents with a value, since a removed device's empty document stays until every gateway knows of the removal.
    const devices = docs.filter((doc) => [...doc.leaves()].some(({ value }) => value !== undefined)).length;
    const excess = Math.max(
      devices - CROWDED_SHARE * this.#deviceQuota.max,
      state.sizes.docs - (docs.length - devices) - CROWDED_SHARE * docsMax,
    );
    this.#recount();
    const passing = new Set(candidates.map(({ doc }) => doc));
    const keptNames =
      this.#names.size > CROWDED_SHARE * namesMax && new Set(docs.filter((doc) => !passing.has(doc)).flatMap(namesOf));
    const freesName = (doc: DeviceDoc): boolean => keptNames && namesOf(doc).some((name) => !keptNames.has(name));
    return candidates
      .sort(evictionOrder)
      .flatMap(({ doc, device }, at) => (at < excess || freesName(doc) ? device : []));
  }

  /** Admits names that are new to the device `key`. Returns the reasons for refused names. */
  admit(key: string, names: readonly string[], account: string): Map<string, string> {
    const refused = new Map<string, string>();
    countWork(NAME_WORK.device * names.length);
    let used = this.metricsOf(key).length;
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

  /**
   * Admits a metric name for the device `key`, which has `used` names already. Returns the reason if a limit forbids it, or else undefined.
   */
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

  /** Recounts the usage from the CRDT state. Each metric name is charged to the account of the first device that has it. */
  #recount(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < (this.#recountMs ?? nowMs)) return;
    for (const counted of [this.#names, this.#nameQuota, this.#deviceQuota]) counted.clear();
    const docs = [...this.#options.state.docs(DEVICES)];
    const wallMs = this.#options.clock.wallMs();
    let uncharged = UNCHARGED_SHARE * this.#deviceQuota.max;
    for (const doc of docs) {
      const account = doc.leaf(ACCOUNT_LEAF)?.value as string | undefined;
      if (account !== undefined && !(passerBy(doc, wallMs) && uncharged-- > 0)) this.#deviceQuota.add(account, 1);
      for (const name of namesOf(doc)) this.#add(name, account ?? deviceOf(doc.key));
    }
    this.#recountMs = nowMs + Math.max(RECOUNT_MS, docs.length * RECOUNT_MS_PER_DEVICE);
  }
}

const deviceOf = (key: string): string => key.slice(key.indexOf('/') + 1);

function namesOf(doc: DeviceDoc | undefined): string[] {
  const names = [...(doc?.leaves() ?? [])].map(({ leaf, value }) => (value === undefined ? undefined : metricOf(leaf)));
  return names.filter((name) => name !== undefined);
}

import { limitForGapMs } from '../../../../core/protocol/liveness/limit.ts';
import { isKnownLimit } from '../../../../core/protocol/liveness/words.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { isEvent, soundsLikeEvent } from '../../../devices/registry/quantity.ts';
import { isHeldState, levelOf, own, readsField } from '../../alerts/core/index.ts';
import {
  type Directory,
  type Evaluation,
  evaluate,
  inputName,
  inputsFrom,
  type Samples,
  thresholdOf,
} from './condition.ts';
import type { Report } from './relay.ts';
import { routed } from './route.ts';
import type { Now, Rule, Sample, Target } from './rule.ts';

export const INPUT_DEVICES_MAX = 1_000;
/** An eviction evaluates every rule, so it runs only once the limit is exceeded by this many devices. */
const EVICTED_AT_ONCE = 250;
const RANKS = { breach: 0, band: 1, clear: 2, unknown: 3 };
/** A sample younger than this takes precedence over the device's stored state, which may not have reached every gateway yet. */
const RECENT_MS = 30_000;
/** A switch must not stay on for longer on a dead sensor, unless the owner chooses that. */
const STALE_MS_MAX = 4 * 3_600_000;
/** How long an event's condition holds, unless the rule sets a stale time. */
const EVENT_MS = 2_000;
/** How long a sample's default stale time is reused, since looking it up is slow. */
const LIMIT_CACHE_MS = 5_000;

interface Owner {
  rules: ReadonlyMap<string, Rule>;
  now(): Now;
}

/** The latest live values of the metrics that automations use. Every gateway has all of them. */
export class Inputs {
  /** Counts the devices that were forgotten at INPUT_DEVICES_MAX. */
  evicted = 0;
  #devices = new Map<string, Map<string, Sample>>();
  readonly #directory: Directory;
  readonly #owner: Owner;
  /** Caches the devices' directory entries for each `Now` object, so that rules that are evaluated together build each entry only once. */
  readonly #entries = new WeakMap<Now, Map<string, DeviceEntry | undefined>>();
  readonly #limits = new WeakMap<Sample, { staleMs: number; atMs: number }>();

  constructor(directory: Directory, owner: Owner) {
    this.#owner = owner;
    this.#directory = directory;
  }

  /** Ignores a sample that is not newer, by `marginMs`, than the known one. */
  note(sample: Sample, marginMs = 0): void {
    if (this.#devices.size >= INPUT_DEVICES_MAX + EVICTED_AT_ONCE && !this.#devices.has(sample.device)) this.#evict();
    const metrics = this.#devices.getOrInsertComputed(sample.device, () => new Map<string, Sample>());
    if (sample.atMs < (metrics.get(sample.metric)?.atMs ?? Number.NEGATIVE_INFINITY) + marginMs) return;
    metrics.set(sample.metric, sample);
  }

  /**
   * Forgets the inputs of the devices beyond INPUT_DEVICES_MAX. Devices that a rule names explicitly are kept. The other places go to the
   * rules round-robin, so that a rule with many devices cannot displace another rule's few. Each rule prefers devices that meet its
   * condition, and then those that it kept before, since evicting one would restart its `forMs` delay.
   */
  #evict(): void {
    const [now, turns] = [this.#owner.now(), new Map<string | undefined, number>()];
    for (const rule of this.#owner.rules.values()) {
      const { fresh, stale, levels } = this.evaluate(rule, now);
      const rankOf = (device: string): number => RANKS[levels.get(device) ?? 'unknown'];
      const read = [...new Set([...fresh, ...stale].map(({ device }) => device))].sort((a, b) => rankOf(a) - rankOf(b));
      for (const [turn, device] of read.entries()) turns.set(device, Math.min(turn, turns.get(device) ?? turn));
      const others = thresholdOf(rule)?.inputs.map(({ device }) => device) ?? [];
      for (const device of [...rule.devices, ...others, this.named(rule.target)?.device]) turns.set(device, -1);
    }
    const turnOf = (device: string): number => turns.get(device) ?? this.#devices.size;
    const kept = [...this.#devices].sort(([a], [b]) => turnOf(a) - turnOf(b));
    this.evicted += kept.splice(INPUT_DEVICES_MAX).filter(([device]) => turns.has(device)).length;
    this.#devices = new Map(kept);
  }

  get(device: string, metric: string): Sample | undefined {
    return this.#devices.get(device)?.get(metric);
  }

  of(device: string): Sample[] {
    return [...(this.#devices.get(device)?.values() ?? [])];
  }

  all(): Sample[] {
    return [...this.#devices.values()].flatMap((metrics) => [...metrics.values()]);
  }

  samplesFor(rule: Rule, now: Now): Samples {
    const samples: Samples = { fresh: [], stale: [] };
    const entries = this.#entries.getOrInsertComputed(now, () => new Map<string, DeviceEntry | undefined>());
    for (const [device, metrics] of this.#devices) {
      const inputs = inputsFrom(rule, device, this.#directory);
      if (inputs.length === 0) continue;
      const entry = (): DeviceEntry | undefined =>
        entries.getOrInsertComputed(device, () => this.#directory.entry(device));
      if (rule.formerNames?.includes(device) && entry() === undefined) continue;
      for (const sample of metrics.values()) {
        const read = inputs.filter((input) => readsField(input, sample.metric, (input.isQuantity && entry()) || {}));
        const limits = read.map((input) => own(rule.staleMsByInput, inputName(input)));
        if (limits.length === 0) continue;
        const staleMs = Math.min(...limits.map((ms) => ms ?? this.#staleMs(rule, sample, now, entry)));
        // Fast path: a fresh number above 1 is no on/off state, so it is used without the cost of building the device's directory entry.
        const isFreshNumber = typeof sample.value === 'number' && sample.value > 1 && now.nowMs - sample.atMs < staleMs;
        if (sample.occurrence !== undefined || (!isFreshNumber && isEvent(entry(), sample.metric))) {
          const holdMs = Math.min(...limits.map((ms) => ms ?? (rule.hasDefaultStale ? EVENT_MS : rule.staleMs)));
          const isOccurring = sample.occurrence !== undefined && now.nowMs - sample.atMs < holdMs;
          // To a rule that only counts an event, an occurrence is nothing special.
          if (read.every(({ window }) => window)) samples.fresh.push({ ...sample, value: '', occurrence: undefined });
          else samples.fresh.push(isOccurring ? sample : { ...sample, value: '', occurrence: undefined, isIdle: true });
          continue;
        }
        const mayHold = rule.holdsStates && !isFreshNumber && limits.every((ms) => ms === undefined);
        const value = presentValue(sample, staleMs, mayHold ? entry() : undefined, now);
        if (value !== null) samples.fresh.push({ ...sample, value });
        // A deleted device or metric does not count as a stale input.
        else if (own(entry()?.metrics, sample.metric) !== undefined) samples.stale.push(sample);
      }
    }
    return samples;
  }

  /** The longest stale time of the inputs that have none of their own. */
  longestStaleMs(rule: Rule): number {
    if (!rule.hasDefaultStale) return rule.staleMs;
    const { fresh, stale } = this.samplesFor(rule, this.#owner.now());
    const all = [...fresh, ...stale].map(({ device, metric }) =>
      staleMsOf(rule, this.#directory.entry(device), metric, this.#directory),
    );
    return all.length > 0 ? Math.max(...all) : rule.staleMs;
  }

  #staleMs(rule: Rule, sample: Sample, { nowMs }: Now, entry: () => DeviceEntry | undefined): number {
    if (!rule.hasDefaultStale || nowMs - sample.atMs < LIMIT_CACHE_MS) return rule.staleMs;
    const known = this.#limits.get(sample);
    if (known && nowMs - known.atMs < LIMIT_CACHE_MS) return known.staleMs;
    const staleMs = staleMsOf(rule, entry(), sample.metric, this.#directory);
    this.#limits.set(sample, { staleMs, atMs: nowMs });
    return staleMs;
  }

  evaluate(rule: Rule, now: Now): Samples & Evaluation {
    const samples = this.samplesFor(rule, now);
    return { ...samples, ...evaluate(rule, samples, this.#directory) };
  }

  /** The inputs without a usable value, except those that the user has marked optional. */
  missing(rule: Rule, now: Now): Evaluation['unknown'] {
    const { stale, unknown } = this.evaluate(rule, now);
    const optional = stale.filter(
      ({ device, metric }) => own(this.#directory.entry(device)?.settings, metric)?.optional,
    );
    return unknown.filter((input) => !optional.some((sample) => inputName(sample) === inputName(input)));
  }

  /**
   * Returns the target with its device's current name and route. After a switch is replaced, its former name belongs to the replacement, so
   * looking up that name would give the wrong device's state.
   */
  named(target: Target | undefined, before?: Target): Target | undefined {
    if (target === undefined) return undefined;
    const device = this.#directory.nameOf(target.ownName);
    return routed({ ...target, device }, this.#directory.entry(device), before);
  }

  entryOf({ device }: Target): DeviceEntry | undefined {
    return this.#directory.entry(device);
  }

  /** Whether the switch's device was replaced, and has not reported since, or says that it has no such switch. */
  isRetired({ device, ownName, output }: Target): boolean {
    if (this.get(device, output)?.isAbsent) return true;
    return device !== ownName && this.#directory.entry(device) === undefined;
  }

  /**
   * Returns a switch's last reported state. Without a recent sample it uses the device's stored state, since samples are collected only
   * while an automation or a manual command uses the switch.
   */
  reportOf({ device, output, commands }: Target, nowMs: number): Report {
    const { value, atMs = Number.NEGATIVE_INFINITY } = this.get(device, output) ?? {};
    const entry = nowMs - atMs > RECENT_MS ? this.#directory.entry(device) : undefined;
    if (entry?.availability === 'offline') return { isOn: undefined, atMs, isOffline: true };
    const known = ((commands ?? entry?.meta?.poll) && entry?.metrics[output]) ?? value ?? undefined;
    const level = known === undefined ? undefined : levelOf({ operator: '>', limit: 0 }, 0, known);
    return { isOn: level && level === 'breach', atMs };
  }
}

/** How long a sensor's value counts for a rule: the rule's own time, or else the sensor's silence limit. */
export function staleMsOf(rule: Rule, entry: DeviceEntry | undefined, metric: string, directory: Directory): number {
  // An event, such as a button's, must not last for hours because its device reports rarely.
  const limits = entry && rule.hasDefaultStale && !soundsLikeEvent(metric) ? directory.limitsOf?.(entry) : undefined;
  const silence = limits?.device([metric]);
  if (!entry || !limits || !isKnownLimit(silence)) return rule.staleMs;
  // A state already holds while its device is online, and its changes say little about how often it reports.
  const isState = isHeldState(metric, own(entry.metrics, metric) ?? null, entry);
  if (isState && (entry.availability !== undefined || silence.source === 'learned')) return rule.staleMs;
  // A learned limit may come from a burst of readings, and a declared one may be that of a faster metric.
  const { intervalMs, longMs } = limits.metric(metric).pace;
  const leastMs = { set: 0, learned: rule.staleMs, declared: Math.min(rule.staleMs, limitForGapMs(intervalMs)) };
  // An inverter may be silent all night, but its last power does not count for that long.
  let limitMs = Math.min(silence.limitMs, limits.staleAfterMs(metric));
  // An alarm waits hours for a new or irregular sensor. A switch waits only as long as the sensor's own gaps justify.
  if (silence.source === 'learned') limitMs = Math.min(limitMs, limitForGapMs(Math.max(intervalMs, longMs)));
  return Math.min(STALE_MS_MAX, Math.max(limitMs, leastMs[silence.source]));
}

/**
 * Returns the value that a rule should use, or null if the sample is stale. A state, such as a door contact's, may be reported only when it
 * changes, so it stays valid while its device is online or sends other readings.
 */
function presentValue(
  { metric, value, atMs }: Sample,
  staleMs: number,
  entry: DeviceEntry | undefined,
  { nowMs, wallMs }: Now,
): Sample['value'] {
  const ageMs = nowMs - atMs;
  // Unless the sample is recent, prefers the value in the device's stored state (`entry`). That value may be newer, since no sample is
  // taken from a reading that arrives late, or while no rule uses the device.
  const state = ageMs < RECENT_MS ? value : (own(entry?.metrics, metric) ?? null);
  if (entry === undefined || !isHeldState(metric, state ?? value, entry)) return ageMs < staleMs ? value : null;
  const silentMs = wallMs - (entry.lastSeenMs ?? Number.NEGATIVE_INFINITY);
  const isOnline = entry.availability ? entry.availability === 'online' : silentMs > -RECENT_MS && silentMs < staleMs;
  return isOnline || (ageMs < staleMs && state === value) ? state : null;
}

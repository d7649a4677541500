/*
 * The site's profiles, as every gateway applies them. Their records are in the KV store. This is their copy in the CRDT state, which ingestion
 * waits for and which needs no quorum: one document for each profile, with a leaf `=N` for its Nth version and the receive time from which
 * that applies. A device's settings are computed from these, so nothing is stored for each device, except for one whose location or
 * attributes changed in a way that a profile notices: it keeps the earlier ones for late readings. See docs/design/pipeline.md.
 */
import { isDeepStrictEqual } from 'node:util';
import { type Profile, profileSchema } from '../../core/operations/profiles.ts';
import { factOf, type Selector, selects } from '../../core/protocol/devices/selector.ts';
import {
  type DeviceFacts,
  type MetricSetting,
  mergePatch,
  parseTerm,
  type ShadowState,
} from '../../core/protocol/index.ts';
import { sentIn } from '../../core/protocol/units/assumed.ts';
import type { SharedState, StateValue } from '../cluster/crdt/index.ts';
import type { PeriodDraft } from './period.ts';

const [PROFILES, PLACEMENTS, PAST] = ['profile', 'placement', '=past'];
const VERSIONS_MAX = 32;
const PLACEMENTS_MAX = 8;

type Placement = Pick<DeviceFacts, 'location' | 'attributes'>;
type PlacementChange = [atMs: number, before: Placement, after: Placement];

/** `isStored`: the versions or a device's past have changed, rather than only what selectors read of the present. */
type Listener = (device: string | undefined, isStored: boolean) => unknown;
type Rename = { from: string; to: string; atMs: number };

interface Version {
  number: number;
  sinceMs: number;
  /** Undefined once it is removed. */
  profile: Profile | undefined;
  selector: Selector;
  settings: [metric: string, setting: MetricSetting][];
}

/** What the gateway knows of the site's devices, which go by their present names. */
export interface ProfileSubjects {
  factsOf(device: string): DeviceFacts;
  /** The renames that led to a device's name, oldest first. */
  renamesTo(device: string): Rename[];
  /** The last rename, after a time, of the device that had a name then. */
  renameOf(name: string, sinceMs: number): Rename | undefined;
  ownName(device: string): string;
  nameOf(ownName: string): string;
  /** Whether the locations and attributes are known. The first call loads them. */
  hasLabels(): boolean;
}

export const selectorOf = ({
  devices = [],
  exclude = [],
  where,
}: Pick<Profile, 'devices' | 'exclude' | 'where'>): Selector => ({
  devices: devices.length > 0 ? devices : ['*'],
  exclude,
  locations: [],
  where,
});

/** A profile's selector without the terms that a device could satisfy by describing itself. Undefined if no other term limits it. */
export function vouchedSelector(profile: Pick<Profile, 'devices' | 'exclude' | 'where'>): Selector | undefined {
  const selector = selectorOf(profile);
  const where = selector.where?.filter((text) => !['model', 'firmware'].includes(parseTerm(text)?.key ?? '')) ?? [];
  const limits = where
    .map(parseTerm)
    .some((term) => !term?.isNegated && term?.pattern !== '' && !(term?.key === 'name' && term.pattern === '*'));
  const isLimited = limits || !selector.devices.includes('*') || where.length === (selector.where?.length ?? 0);
  return isLimited ? { ...selector, where } : undefined;
}

/** Whether a device that matches a profile may have its program and secrets. It can claim any model, firmware or area, so these do not count. */
export function isEntitled(profile: Profile, device: string, { location, attributes }: DeviceFacts): boolean {
  const selector = vouchedSelector(profile);
  return selector !== undefined && selects(selector, device, { location, attributes });
}

/** Sorts the profile that wins first. */
export const byPrecedence = (one: Profile, other: Profile): number =>
  (other.priority ?? 0) - (one.priority ?? 0) || (one.name < other.name ? -1 : 1);

/** A profile's metric settings, with the conversion that a `sentIn` stands for. Throws USAGE. */
export const settingsOf = ({ metrics = {} }: Pick<Profile, 'metrics'>): Version['settings'] =>
  Object.entries(metrics).map(([metric, given]) => {
    const all = Object.entries({ ...(given.sentIn && sentIn(metric, given.sentIn)), ...given });
    return [metric, Object.fromEntries(all.filter(([, value]) => value !== null))];
  });

export class Profiles {
  readonly site: string;
  readonly #shared: Pick<SharedState, 'state' | 'write'>;
  readonly #listeners: Listener[] = [];
  #subjects: ProfileSubjects | undefined;
  #cache: ReturnType<typeof readProfiles> | undefined;

  constructor(site: string, shared: Pick<SharedState, 'state' | 'write'>) {
    [this.site, this.#shared] = [site, shared];
    shared.state.onChange(({ collection, key }) => {
      if ((collection !== PROFILES && collection !== PLACEMENTS) || !key.startsWith(`${site}/`)) return;
      if (collection === PROFILES) this.#cache = undefined;
      this.#emit(collection === PROFILES ? undefined : this.#subjects?.nameOf(key.slice(site.length + 1)), true);
    });
  }

  get #read() {
    this.#cache ??= readProfiles(this.site, this.#shared.state);
    return this.#cache;
  }

  connect(subjects: ProfileSubjects): void {
    this.#subjects = subjects;
    this.noteChanged();
  }

  /** Calls back without a device if any may be affected. The listener must not read the profiles at once. */
  onChange(listener: Listener): void {
    this.#listeners.push(listener);
  }

  /** Call it when something that selectors read has changed, for one device or for any. */
  noteChanged(device?: string): void {
    if (device === undefined ? this.#read.histories.size > 0 : this.#read.hasTerms) this.#emit(device, false);
  }

  get readsLabels(): boolean {
    return this.#read.labelKeys.length > 0;
  }

  /** False while a selector needs locations or attributes that this gateway has not loaded. */
  get isLoaded(): boolean {
    return !this.readsLabels || this.#subjects?.hasLabels() === true;
  }

  /** The newest profiles, including a change that is about to apply. The one that wins comes first. */
  get all(): readonly Profile[] {
    return this.#read.latest.map(({ profile }) => profile as Profile);
  }

  /** Whether any profile has or had metric settings. */
  get hasMetrics(): boolean {
    return this.#read.withMetrics.length > 0;
  }

  /** The shadow settings that any profile has or had. */
  get shadowSettings(): ReadonlySet<string> {
    return this.#read.shadowSettings;
  }

  /** The profiles that a device matches, in the order of `all`. */
  of(device: string): Profile[] {
    const { latest } = this.#read;
    const facts = latest.length > 0 ? this.#subjects?.factsOf(device) : undefined;
    return latest.flatMap((each) => (each.profile && this.#matches(each, device, facts) ? each.profile : []));
  }

  /** The desired state that a device's profiles give it. */
  shadowOf(device: string): ShadowState {
    return this.of(device).reduceRight((all, { shadow = {} }) => mergePatch(all, shadow), {});
  }

  /** Adds the metric settings that a device had from its profiles at the draft's time. */
  addSettings(name: string, draft: PeriodDraft): void {
    const subjects = this.#subjects;
    if (subjects === undefined) return;
    // A reading that arrived before its device's rename is looked up under the former name.
    const device = subjects.renameOf(name, draft.atMs - 1)?.to ?? name;
    for (const rename of [...subjects.renamesTo(device), subjects.renameOf(name, -1)])
      if (rename) draft.applies(rename.atMs + 1);
    const changes = this.#placementsOf(device);
    const passed = changes.filter(([ms]) => draft.applies(ms));
    const past = changes.find((each) => !passed.includes(each))?.[1];
    const facts = { ...subjects.factsOf(device), ...(past && { location: undefined, attributes: undefined }), ...past };
    const [movedMs = 0, before] = passed.at(-1) ?? [];
    const matched: Version[] = [];
    for (const versions of this.#read.withMetrics) {
      const [version, previous] = versions.filter(({ sinceMs }) => draft.applies(sinceMs)).reverse();
      const changed = (of: Version, ms: number): void => {
        for (const [metric] of of.settings) draft.noteChanged(metric, ms);
      };
      if (version === undefined) continue;
      const matches = (each: Version, known: DeviceFacts) => this.#matches(each, device, known, draft.atMs);
      const isMatched = matches(version, facts);
      if (isMatched) matched.push(version);
      if (isMatched) changed(version, version.sinceMs);
      if (previous && matches(previous, facts)) changed(previous, version.sinceMs);
      if (before && isMatched !== matches(version, { ...facts, location: undefined, attributes: {}, ...before }))
        changed(version, movedMs);
    }
    matched.sort((one, other) => byPrecedence(other.profile as Profile, one.profile as Profile));
    for (const { settings } of matched) for (const [metric, setting] of settings) draft.cover(metric, setting);
  }

  /** The times at which a metric's settings from profiles may have changed. */
  changesMs(device: string, metric: string): number[] {
    const naming = this.#read.withMetrics.filter((all) => all.some(({ profile }) => profile?.metrics?.[metric]));
    if (naming.length === 0) return [];
    return [
      ...naming.flat().map(({ sinceMs }) => sinceMs),
      ...this.#placementsOf(device).map(([ms]) => ms),
      ...(this.#subjects?.renamesTo(device) ?? []).map(({ atMs }) => atMs + 1),
    ];
  }

  /** The present and past formulas. */
  *formulas(): Generator<{ metric: string; formula: string; sinceMs: number }> {
    for (const { settings, sinceMs } of this.#read.withMetrics.flat())
      for (const [metric, { formula }] of settings) if (formula !== undefined) yield { metric, formula, sinceMs };
  }

  /** Remembers a device's earlier location and attributes, if a profile's metric settings depend on the difference. Throws STATE_FULL. */
  notePlacement(device: string, placement: Placement, atMs: number): void {
    const { withMetrics, labelKeys } = this.#read;
    const subjects = this.#subjects;
    if (subjects === undefined || labelKeys.length === 0) return;
    const now = subjects.factsOf(device);
    const differs = (each: Version) =>
      this.#matches(each, device, now) !== this.#matches(each, device, { ...now, ...placement });
    const [before, after] = [placement, now].map(({ location, attributes }) => ({
      ...(location && { location }),
      attributes: Object.fromEntries(labelKeys.map((key) => [key, factOf(key, device, { attributes })])),
    })) as [Placement, Placement];
    const known = this.#placementsOf(device);
    // Every gateway sees the change, and the first one's time counts.
    if (!withMetrics.flat().some(differs) || isDeepStrictEqual(known.at(-1)?.[2], after)) return;
    const changes = [...known, [atMs, before, after]].slice(-PLACEMENTS_MAX);
    this.#shared.write(this.#placeOf(device), changes as StateValue);
  }

  forgetDevice(device: string): void {
    if (this.#placementsOf(device).length > 0) this.#shared.write(this.#placeOf(device), undefined);
  }

  /** Makes this copy of a profile equal to its record. Returns whether readings are affected, from `sinceMs` on. Throws STATE_FULL. */
  write(name: string, profile: Profile | undefined, sinceMs: number): boolean {
    const versions = this.#read.histories.get(name) ?? [];
    const last = versions.at(-1);
    if (isDeepStrictEqual(last?.profile, profile)) return false;
    const put = (number: number, value?: [number, Profile | null]): void =>
      this.#shared.write(
        { collection: PROFILES, key: `${this.site}/${name}`, leaf: `=${number}` },
        value as StateValue,
      );
    const forReadings = (of?: Profile) => of?.metrics && [selectorOf(of), of.priority, of.metrics];
    // A change that affects no reading, such as a new program, must not push calibrations out of the history.
    if (last?.profile && profile && isDeepStrictEqual(forReadings(last.profile), forReadings(profile))) {
      put(last.number, [last.sinceMs, profile]);
      return false;
    }
    put((last?.number ?? 0) + 1, [sinceMs, profile ?? null]);
    // The next version stands in for a dropped one. Past formulas stay, since their inputs decide who may see their stored results.
    const formulasOf = (of?: Version) => of?.settings.map(([metric, { formula }]) => formula && metric + formula) ?? [];
    const old = versions.slice(0, -VERSIONS_MAX);
    const at = old.findIndex((one, at) => formulasOf(one).every((f) => !f || formulasOf(versions[at + 1]).includes(f)));
    const [dropped, next] = [old[at], versions[at + 1]];
    if (dropped && next) put(next.number, [dropped.sinceMs, next.profile ?? null]);
    if (dropped) put(dropped.number);
    return (last?.profile?.metrics ?? profile?.metrics) !== undefined;
  }

  #emit(device: string | undefined, isStored: boolean): void {
    for (const listener of this.#listeners) listener(device, isStored);
  }

  /** A renamed device keeps its profiles. The versions from before the rename know it by its former name. */
  #matches({ profile, selector, sinceMs }: Version, device: string, facts?: DeviceFacts, atMs?: number): boolean {
    const renames = this.#subjects?.renamesTo(device);
    const nameAt = (ms = Number.POSITIVE_INFINITY): string => renames?.find((each) => each.atMs >= ms)?.from ?? device;
    const [name, former] = [nameAt(atMs), nameAt(sinceMs)];
    return !!profile && (selects(selector, name, facts) || (former !== name && selects(selector, former, facts)));
  }

  #placeOf(device: string) {
    return { collection: PLACEMENTS, key: `${this.site}/${this.#subjects?.ownName(device) ?? device}`, leaf: PAST };
  }

  #placementsOf(device: string): PlacementChange[] {
    const value = this.readsLabels && this.#shared.state.leaf(this.#placeOf(device))?.value;
    return Array.isArray(value) ? (value as PlacementChange[]) : [];
  }
}

function readProfiles(site: string, state: SharedState['state']) {
  const histories = new Map<string, Version[]>();
  for (const doc of state.docs(PROFILES)) {
    const versions = [...(doc.key.startsWith(`${site}/`) ? doc.leaves() : [])].flatMap(({ leaf, value }): Version[] => {
      if (!Array.isArray(value)) return [];
      const [number, sinceMs, profile] = [
        Number(leaf.slice(1)),
        Number(value[0]),
        profileSchema.safeParse(value[1]).data,
      ];
      return [{ number, sinceMs, profile, selector: selectorOf(profile ?? {}), settings: settingsOf(profile ?? {}) }];
    });
    versions.sort((one, other) => one.number - other.number);
    if (versions.length > 0) histories.set(doc.key.slice(site.length + 1), versions);
  }
  const every = [...histories.values()].flat();
  const keys = new Set(every.flatMap(({ selector }) => selector.where ?? []).map((term) => parseTerm(term)?.key ?? ''));
  const latest = [...histories.values()].flatMap((all) => all.slice(-1).filter(({ profile }) => profile));
  return {
    histories,
    latest: latest.sort((one, other) => byPrecedence(one.profile as Profile, other.profile as Profile)),
    withMetrics: [...histories.values()].filter((all) => all.some(({ settings }) => settings.length > 0)),
    hasTerms: keys.size > 0,
    labelKeys: [...keys.difference(new Set(['name', 'model', 'firmware']))],
    shadowSettings: new Set(every.flatMap(({ profile }) => Object.keys(profile?.shadow ?? {}))),
  };
}

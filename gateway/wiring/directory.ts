import type { AccountDirectory, Sees } from '../../core/auth/index.ts';
import { LatticeError, otherSiteAdvice } from '../../core/base/errors/index.ts';
import { matchesPattern, nearNames } from '../../core/history/index.ts';
import type { Profile } from '../../core/operations/profiles.ts';
import { factsOfListed } from '../../core/protocol/devices/listing.ts';
import { type DeviceFacts, isMeshName, isProbe, type MetricSetting, matchesWhere } from '../../core/protocol/index.ts';
import type { SilenceLimit } from '../../core/protocol/liveness/index.ts';
import type { LabelMirror } from '../admin/index.ts';
import type { DeviceLimits, Presence } from '../devices/live-state/index.ts';
import type { DeviceEntry, DeviceRegistry, LiveDevice } from '../devices/registry/index.ts';
import { DeviceNames, EditLog, type NameUse } from '../edits/index.ts';
import type { FleetParts } from './fleet.ts';

const WARNINGS_MAX = 5;
/** The most device names to search when suggesting a correction for a misspelled name. */
const COMPARED_MAX = 5_000;

type Listed = Pick<DeviceEntry, 'site' | 'device' | 'lastSeenMs'>;

/**
 * The one place to look up a device. An entry merges what this gateway has ingested with what the others have replicated.
 * Devices go by their present names; a device's own name is the one in its login and topics, which a rename does not change.
 */
export function deviceDirectory(
  ownSite: string,
  fleet: Pick<FleetParts, 'state' | 'names'>,
  registry: DeviceRegistry,
  labels: LabelMirror,
  accounts: Pick<AccountDirectory, 'records' | 'lockOuts'>,
): DeviceDirectory {
  const complete = (own: DeviceEntry): DeviceEntry | undefined => fleet.state.devices.complete(own);
  const entryIn = (site: string, device: string): DeviceEntry | undefined => {
    const own = registry.get(site, device);
    return own === undefined ? fleet.state.devices.get(site, device) : complete(own);
  };
  function* listed(): Generator<Listed> {
    const unshared = new Set(registry.devices());
    for (const each of fleet.state.devices.known()) {
      const own = registry.find(each.site, each.device);
      if (own && unshared.delete(own) && own.wasSeenAfter(each.lastSeenMs ?? 0)) each.lastSeenMs = own.lastSeenMs;
      yield each;
    }
    for (const { row, lastSeenMs, input } of unshared)
      if (input === undefined) yield { site: row.site, device: row.device, lastSeenMs };
  }
  const isCurrent = ({ site, device, lastSeenMs }: Listed): boolean =>
    lastSeenMs !== undefined || site !== ownSite || standingOf(device, lastSeenMs) !== 'replaced';
  function* eachName(): Generator<string> {
    for (const each of listed()) if (each.site === ownSite && isCurrent(each)) yield each.device;
  }
  function* scan(): Generator<DeviceEntry | undefined> {
    const all: Listed[] = [];
    for (const each of listed()) {
      if (isCurrent(each)) all.push(each);
      yield undefined;
    }
    for (const { site, device } of all.sort((one, other) => (other.lastSeenMs ?? 0) - (one.lastSeenMs ?? 0)))
      yield entryIn(site, device);
  }
  const ofAllSites = (): DeviceEntry[] => [...scan()].filter((entry) => entry !== undefined);
  const namesBySite = new Map([[ownSite, fleet.names]]);
  /** A site's device renames. Those of another site come from its replicated edit log, and are undefined until that log has arrived. */
  const namesIn = (site = ownSite): DeviceNames | undefined => {
    const log = namesBySite.has(site) ? undefined : EditLog.find(site, fleet.state.shared);
    if (log !== undefined) namesBySite.set(site, new DeviceNames(log));
    return namesBySite.get(site);
  };
  const ownName = (device: string, site?: string): string => namesIn(site)?.ownName(device) ?? device;
  const nameOf = (own: string, site?: string): string => namesIn(site)?.nameOf(own) ?? own;
  const hasLogin = (device: string): boolean => {
    const record = accounts.records.get(ownName(device));
    return record?.role === 'device' && !record.isRemoved && nameOf(ownName(device)) === device;
  };
  const has = (device: string, site = ownSite): boolean =>
    (site === ownSite && hasLogin(device)) || entryIn(site, device) !== undefined;
  function* allNames(): Generator<{ site: string; device: string }> {
    for (const each of listed()) if (isCurrent(each)) yield each;
    for (const own of accounts.records.keys()) if (has(nameOf(own))) yield { site: ownSite, device: nameOf(own) };
  }
  /** Undefined if a device matches the name or pattern. Otherwise, known device names from which to suggest a correction. */
  const unmatched = (site: string, name: string): string[] | undefined => {
    const names = new Set<string>();
    for (const each of allNames()) {
      if (isProbe(each.device) || !matchesPattern(site, each.site)) continue;
      if (matchesPattern(name, each.device)) return undefined;
      if (names.size < COMPARED_MAX) names.add(each.device);
      else if (!(site + name).includes('*')) break;
    }
    return [...names];
  };
  const warning = (given: readonly string[], use: NameUse = 'live'): string => {
    const found: string[] = [];
    for (const text of new Set(given)) {
      const [name = '', site = ownSite] = text.split('/').reverse();
      const own = ownName(name);
      if (use === 'own' && nameOf(own) !== own) return `Readings sent as ${own} are stored under ${nameOf(own)}.`;
      if (use === 'own' || found.length >= WARNINGS_MAX || name === '*' || isProbe(name) || has(name, site)) continue;
      const successor = namesIn(site)?.successorOf(name);
      if (successor !== undefined) found.push(`${name} is now named ${successor}.`);
      if (successor !== undefined || use === 'stored') continue;
      const known = unmatched(site, name);
      // Do not warn if a device matches, or if no device of another site is known: that site may just not replicate its devices to this
      // one.
      if (known === undefined || (site !== ownSite && known.length === 0)) continue;
      found.push(`No live device matches ${site === ownSite ? name : text}.${nearNames(name, known)}`);
    }
    return found.join(' ');
  };
  const factsOf = (device: string): DeviceFacts => {
    const meta = fleet.state.devices.meta(ownSite, device) ?? registry.find(ownSite, device)?.meta;
    return factsOfListed({ meta, location: labels.locationOf(device), attributes: labels.attributesOf(device) });
  };
  const limitsOf = (entry: DeviceEntry): DeviceLimits => fleet.state.devices.limitsOf(entry);
  function* everyName(): Generator<string> {
    const reported = new Set(eachName());
    yield* reported;
    for (const own of accounts.records.keys())
      if (!reported.has(nameOf(own)) && hasLogin(nameOf(own))) yield nameOf(own);
  }
  const standingOf = (device: string, lastSeenMs: number | undefined): Standing => {
    const own = ownName(device);
    const record = nameOf(own) === device ? accounts.records.get(own) : undefined;
    const isRegistered = record?.role === 'device' && !record.isRemoved;
    // A device that is seen after its removal has had its SD card flashed again.
    if (record !== undefined && !isRegistered && (lastSeenMs ?? 0) <= record.updatedMs) return 'removed';
    if (lastSeenMs !== undefined) return 'listed';
    const replacedMs = fleet.names.replaced.get(device);
    // A login that was set after the replacement belongs to a new sensor.
    const isReplaced = replacedMs !== undefined && !(isRegistered && record.updatedMs > replacedMs);
    // A device is renamed to `NAME-replaced` when a successor takes over its name.
    const isRetired = device !== own && /-replaced(-\d+)?$/.test(device);
    return isReplaced || isRetired ? 'replaced' : 'listed';
  };
  function* roster(site?: string): Generator<Member | undefined> {
    const names = new Set<string>();
    const ifListed = (each: Member): Member | undefined => {
      if (each.site === ownSite) names.add(each.device);
      const isListed = each.site !== ownSite || standingOf(each.device, each.lastSeenMs) === 'listed';
      return isListed && !isProbe(each.device) ? each : undefined;
    };
    for (const each of fleet.state.devices.presences(site)) yield ifListed(each);
    if (site !== undefined && site !== ownSite) return;
    // The replicated state lacks a device only if that state is full.
    for (const own of registry.devices())
      if (own.row.site === ownSite && own.input === undefined && !names.has(own.row.device))
        yield ifListed(own.entry());
    for (const logins of [accounts.records.keys(), accounts.lockOuts.keys()])
      for (const device of logins.map((own) => nameOf(own)))
        yield names.has(device) ? undefined : ifListed({ site: ownSite, device, isMute: true });
  }
  return {
    roster,
    standingOf,
    factsOf,
    async matching(where, sees) {
      // Outdated or missing labels would select the wrong devices.
      await (where?.length ? labels.catchUp() : labels.load());
      const isWanted = (name: string): boolean =>
        sees?.(name) !== false && (!where?.length || matchesWhere(where, name, factsOf(name)));
      return [...roster(ownSite)].flatMap((each) => (each && isWanted(each.device) ? each.device : [])).sort();
    },
    entry: (device) => entryIn(ownSite, device),
    entries: () => ofAllSites().filter(({ site }) => site === ownSite),
    names: () => [...eachName()],
    eachName,
    everyName,
    otherSites() {
      const sites = new Set<string>();
      for (const each of listed()) if (each.site !== ownSite && each.lastSeenMs !== undefined) sites.add(each.site);
      return [...sites].sort();
    },
    silenceOf(entry, fields) {
      return fields === undefined ? limitsOf(entry).whole : limitsOf(entry).device(fields);
    },
    limitsOf,
    profiles: () => fleet.state.profiles.all,
    settingOf: (device, metric) => fleet.state.settings.latest(`${ownSite}/${device}`)?.settings.get(metric),
    isAwaited: (device) =>
      isMeshName(device) && entryIn(ownSite, device)?.lastSeenMs === undefined && warning([device], 'stored') === '',
    labels,
    entryIn,
    ofAllSites,
    scan,
    live: (device) => registry.find(ownSite, device),
    ownName,
    nameOf,
    mergedWith: (device, site, sinceMs) => namesIn(site)?.mergedWith(device, sinceMs) ?? [],
    has,
    hasLogin,
    warning,
    inPath({ site, device }) {
      if (site === ownSite) return device;
      throw new LatticeError(
        'USAGE',
        `This gateway manages the devices of the site ${ownSite}. ${otherSiteAdvice(site)}`,
      );
    },
  };
}

/** `isMute`: the device has no live state, and is known only by its login or its stored history. */
export type Member = Presence & { isMute?: true };
/** Only a `listed` device is in lists, counts and selections. `replaced`: a successor took over, and the device has not reported since. */
export type Standing = 'listed' | 'replaced' | 'removed';

export interface DeviceDirectory {
  /** The listed devices of one site or of all, with the logins that have never reported. Undefined items let a caller pause. */
  roster: (site?: string) => Generator<Member | undefined>;
  standingOf: (device: string, lastSeenMs: number | undefined) => Standing;
  /** What a selector can know of a device of this site. Call `labels.load` first. */
  factsOf: (device: string) => DeviceFacts;
  /** The sorted names of this site's devices that match, including those that have a login but have never reported. */
  matching: (where: readonly string[] | undefined, sees?: Sees) => Promise<string[]>;
  entry: (device: string) => DeviceEntry | undefined;
  /** This site's devices, most recently seen first. */
  entries: () => DeviceEntry[];
  /** The names of this site's devices, in no particular order. Far cheaper than `entries`. */
  names: () => string[];
  /** Like `names`, but one by one, for a search that may end early. */
  eachName: () => Generator<string>;
  /** Like `eachName`, but with the devices that have a login and have never reported. */
  everyName: () => Generator<string>;
  /** The other site names under which devices have sent readings, as over a bridge. */
  otherSites: () => string[];
  /** Like `entry` and `entries`, but including the devices of linked sites. */
  entryIn: (site: string, device: string) => DeviceEntry | undefined;
  ofAllSites: () => DeviceEntry[];
  /** Like `ofAllSites`, but yields the entries one by one, so that a caller can pause a long scan. The caller must skip undefined items. */
  scan: () => Generator<DeviceEntry | undefined>;
  /** The mutable state of a device that this gateway ingests. */
  live: (device: string) => LiveDevice | undefined;
  /** How long a device may send nothing; with `fields`, for a rule that reads only those. */
  silenceOf: (entry: DeviceEntry, fields?: readonly string[]) => SilenceLimit;
  limitsOf: (entry: DeviceEntry) => DeviceLimits;
  /** Also of a device that has not reported. */
  settingOf: (device: string, metric: string) => MetricSetting | undefined;
  profiles: () => readonly Profile[];
  /** Whether a record may wait for a device of this name: it has not reported, and is not the former name of another. */
  isAwaited: (device: string) => boolean;
  labels: LabelMirror;
  /**
   * Maps a device's present name to the name in its login and topics. Any other name is returned as it is. `site` defaults to this site.
   */
  ownName: (device: string, site?: string) => string;
  nameOf: (ownName: string, site?: string) => string;
  mergedWith: (device: string, site: string, sinceMs: number) => string[];
  /** Whether a device that has reported or has a login goes by this name. */
  has: (device: string) => boolean;
  hasLogin: (device: string) => boolean;
  /**
   * Warns about the given names or patterns (`DEVICE` or `SITE/DEVICE`) that match no device, and suggests similar names. Returns an empty
   * string if there is nothing to warn about.
   */
  warning: (given: readonly string[], use?: NameUse) => string;
  /** The device in a route's path. Throws USAGE if it belongs to another site. */
  inPath: (params: { site: string; device: string }) => string;
}

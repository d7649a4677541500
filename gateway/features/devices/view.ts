import type { FastifyRequest } from 'fastify';
import { parentsOf, type Sees } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { filterRecords, inSlices } from '../../../core/base/structures/index.ts';
import type { Device, DevicePage, DeviceQuery } from '../../../core/operations/device-view.ts';
import { displayNameOf, type ListedDevice } from '../../../core/protocol/devices/listing.ts';
import { deviceKey, isProbe, meshTopic, SIMULATOR, withoutSecrets } from '../../../core/protocol/index.ts';
import { certificateExpiryMs } from '../../../core/site/accounts/index.ts';
import { withoutEvents } from '../../devices/registry/quantity.ts';
import type { Member, Needs } from '../../wiring/index.ts';
import { ImportedDevices } from './imported.ts';
import type { ImportedDevice } from './imported-query.ts';
import { stateReader, withAlerts } from './state.ts';

/** The little of a device that selecting, counting and sorting need. Its full view is built only for the page that is asked for. */
export type Row = Member & ListedDevice & { imported?: ImportedDevice | undefined; isHub?: true };

export interface Viewer {
  sees: Sees | undefined;
  isOperator: boolean;
}
export const viewerOf = ({ sees, identity }: FastifyRequest): Viewer => ({
  sees,
  isOperator: identity?.role === 'operator',
});

type Lacks = DevicePage['lacks'];

type Given = Needs<'alerts' | 'authenticator' | 'devices' | 'features' | 'fleet' | 'readings' | 'state'>;

/** Joins what the site knows of its devices: the replicated live state, the accounts, the labels and the store's imported history. */
export class DeviceView {
  readonly imported: ImportedDevices;
  readonly #site: Given;
  /** The account prefixes of all devices as of the last full list, so that a lookup by name needs no scan. */
  #parents = new Set<string>();

  constructor(site: Given) {
    this.#site = site;
    this.imported = new ImportedDevices(site);
  }

  /**
   * The devices of one site, or else of all, that a user may see, unsorted. With `names` it costs only those, and also finds replaced
   * sensors. Throws SETTINGS_NOT_LOADED if the query selects by labels that this gateway lacks, and SITE_NOT_FOUND.
   */
  async rows(
    query: DeviceQuery & { isPolled?: boolean },
    { sees, isOperator }: Viewer,
    site?: string,
    names?: readonly string[],
  ): Promise<{ rows: Row[]; lacks: Lacks }> {
    const { devices, config } = this.#site;
    const { labels } = devices;
    const isOwn = (site ?? config.site) === config.site;
    const isSeen = (each: Member): boolean => !sees || (each.site === config.site && sees(each.device));
    const source = isOwn ? query.imported : 'omit';
    // A client that polls sees a change of labels with its next request, and need not wait for a quorum.
    const isPolled = query.isPolled || source === 'cached';
    // Outdated labels would select the wrong devices, but a plain list is better with them than not at all.
    const [imported] = await Promise.all([
      source === 'omit' ? [] : source === 'cached' ? this.imported.cached() : this.imported.current(names),
      query.where?.length ? labels.catchUp() : isPolled ? labels.load() : labels.catchUp().catch(() => {}),
    ]);
    const history = new Map(imported?.map((each) => [each.device, each]));
    const [rows, parents] = [[] as Row[], new Set<string>()];
    const add = (row: Row): void => {
      if (row.site === config.site) {
        const { device } = row;
        if (device.includes('.')) for (const parent of parentsOf(device)) parents.add(parent);
        if (row.lastSeenMs === undefined) row.imported = history.get(device);
        history.delete(device);
        const [{ label, location } = {}, attributes] = [labels.labelOf(device), labels.attributesOf(device)];
        row.label = label;
        row.location = location;
        row.attributes = attributes && !isOperator ? withoutSecrets(attributes) : attributes;
      }
      if (isSeen(row)) rows.push(row);
    };
    const members = names ? [...new Set(names)].map((name) => this.#named(site, name)) : devices.roster(site);
    for await (const slice of inSlices(members)) slice.forEach(add);
    for (const device of history.keys())
      if (names?.includes(device) !== false && !isProbe(device) && devices.standingOf(device, undefined) === 'listed')
        add({ site: config.site, device, isMute: true });
    if (!isOwn && !names && rows.length === 0)
      throw new LatticeError('SITE_NOT_FOUND', `No device publishes here under the site name ${site}.`, {
        remedy: '`lattice device list` names the bridged sites, and `lattice hub sites` those of a hub.',
      });
    if (isOwn && !names) this.#parents = parents;
    // A hub whose own will says that it is offline needs attention like any device.
    for (const row of rows)
      if (
        row.lastSeenMs === undefined &&
        !row.imported &&
        row.availability !== 'offline' &&
        this.#parents.has(row.device)
      )
        row.isHub = true;
    const lacks: Lacks = [...(labels.isKnown ? [] : ['labels' as const]), ...(imported ? [] : ['imported' as const])];
    return { rows, lacks };
  }

  /** Returns a function that builds a row's view, as of now. A brief view needs none of the device's values, and is far cheaper. */
  async builder({ sees, isOperator }: Viewer, isBrief = false): Promise<(row: Row) => Device> {
    const { devices, config, alerts, authenticator, readings, state } = this.#site;
    const { directory } = authenticator;
    const service = alerts();
    // A gateway that has started without a quorum may lack the rules, and lists its devices all the same.
    const firing = service?.isLoaded ? await service.firing(sees) : [];
    const [alertsOf, reader] = [Map.groupBy(firing, ({ device }) => device), stateReader(this.#site)];
    return (row) => {
      const { site, device, imported } = row;
      const isOwn = site === config.site;
      const entry = isBrief || row.isMute ? undefined : devices.entryIn(site, device);
      const { availability, lastSeenMs, meta, input, route } = entry ?? row;
      const own = isOwn ? devices.ownName(device) : device;
      const hasOwnName = isOwn && devices.nameOf(own) === device;
      const record = hasOwnName ? directory.records.get(own) : undefined;
      const lockedOutS = (hasOwnName ? directory.lockOuts.get(own) : undefined) ?? -1;
      const isRegistered = record?.role === 'device' && !record.isRemoved;
      const isLockedOut = lockedOutS > Math.max(record?.issue ?? 0, (lastSeenMs ?? 0) / 1_000);
      const isDerived = isOwn && input === undefined && (!row.isMute || lockedOutS >= 0);
      const expiresMs = isOperator && record ? certificateExpiryMs(directory, own) : undefined;
      const limits = entry && devices.limitsOf(entry);
      const liveness = row.isMute ? undefined : reader.livenessOf(entry ?? row, limits);
      const view: Device = {
        site,
        device,
        name: displayNameOf(row),
        label: row.label,
        location: row.location,
        attributes: row.attributes,
        state: withAlerts(reader.stateOf(entry ?? row, liveness), lastSeenMs, isOwn ? alertsOf.get(device) : []),
        account: isLockedOut ? 'locked-out' : isRegistered ? 'registered' : isDerived ? 'derived' : 'none',
        ownName: own === device ? undefined : own,
        topic: meshTopic(site, own, 'state'),
        certificateExpiresAt: typeof expiresMs === 'number' ? new Date(expiresMs).toISOString() : undefined,
        simulated: (isOwn && !isRegistered && meta?.manufacturer === SIMULATOR) || undefined,
        isHub: row.isHub,
        poll: isLockedOut ? undefined : meta?.poll,
        availability,
        lastSeenMs,
        liveness,
        input,
        route,
        importedUntilMs: imported?.importedUntilMs,
        metrics: {},
      };
      if (isBrief) return view;
      if (entry && limits) {
        const metrics = Object.keys(entry.metrics);
        const older = metrics.filter((metric) => limits.isLate(metric));
        const overdue = older.filter((metric) => limits.isOverdue(metric));
        Object.assign(view, entry, older.length > 0 && { older }, overdue.length > 0 && { overdue });
        view.metrics = withoutEvents(entry);
        view.silence = limits.whole;
        view.tsMs = readings.live.registry.timestampOf(entry);
      }
      if (imported) {
        const settings = state.settings.latest(deviceKey(site, device))?.settings;
        Object.assign(view, { metrics: imported.values }, settings?.size && { settings: Object.fromEntries(settings) });
      }
      return sees ? withinScope(view, sees) : view;
    };
  }

  /** The replaced sensors that can still log in. */
  replacedLogins(sees: Sees | undefined): string[] {
    const { devices, fleet } = this.#site;
    const names = new Set([...fleet.names.replaced.keys(), ...fleet.names.renamed.map(([, name]) => name)]);
    const isReplaced = (name: string) => devices.standingOf(name, devices.entry(name)?.lastSeenMs) === 'replaced';
    return [...names].filter((name) => sees?.(name) !== false && devices.hasLogin(name) && isReplaced(name)).sort();
  }

  #named(site: string | undefined, device: string): Member | undefined {
    const { devices, config, authenticator } = this.#site;
    const entry = devices.entryIn(site ?? config.site, device);
    if ((site ?? config.site) !== config.site) return entry && { ...entry };
    if (devices.standingOf(device, entry?.lastSeenMs) === 'removed') return undefined;
    const own = devices.ownName(device);
    const isLockedOut = devices.nameOf(own) === device && authenticator.directory.lockOuts.has(own);
    if (entry) return { ...entry };
    return devices.hasLogin(device) || isLockedOut ? { site: config.site, device, isMute: true } : undefined;
  }
}

const BY_METRIC = [
  'metrics',
  'units',
  'labels',
  'states',
  'roles',
  'kinds',
  'settings',
  'raw',
  'outOfRange',
  'batteries',
] as const;

/** Reduces a device to the metrics that a user with a scope may see. */
function withinScope(view: Device, sees: Sees): Device {
  const has = (metric: string): boolean => sees(view.device, metric);
  return {
    ...filterRecords(view, BY_METRIC, has),
    rule: undefined,
    guessedUnits: view.guessedUnits?.filter(has),
    overdue: view.overdue?.filter(has),
    older: view.older?.filter(has),
    issues: view.issues?.filter(({ field }) => has(field)),
  };
}

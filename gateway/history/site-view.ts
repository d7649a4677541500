import type { Clock } from '../../core/base/time/index.ts';
import type { StoreConfig } from '../../core/clients/store-client/index.ts';
import type { ExportSite } from '../../core/history/index.ts';
import { type DeviceLabel, type MetricSetting, statedKindOf, unitInName } from '../../core/protocol/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import type { Records } from './records.ts';

/** A site's store, with the metadata needed to interpret its readings: time zone, devices, metric settings, calibrations and prices. */
export interface SiteView extends Pick<ExportSite, 'sees' | 'erasOf' | 'hasRole'> {
  site: string;
  timeZone: string;
  store: StoreConfig;
  device: (name: string) => DeviceEntry | undefined;
  /** The user's setting for a metric. It also works for a device that has only imported history, and so no directory entry. */
  setting: (device: string, metric: string) => MetricSetting | undefined;
  calibrations: NonNullable<ExportSite['calibrations']>;
  prices?: () => Promise<ExportSite['prices']>;
  /** How the site, or one device, was described at a time. Only for a connected site that was reinstalled or restored. */
  asOf?(atMs: number, device?: string): Pick<SiteView, 'timeZone' | 'device' | 'setting' | 'calibrations' | 'labelOf'>;
  /** Reasons why the site's stored readings may be incomplete. */
  warnings?: string[];
  clock: Clock;
  labelOf(device: string): DeviceLabel | undefined;
  /** The data for monthly records that a connected site has sent to this hub. Absent for the local site. */
  records?: Records;
}

/**
 * A metric's unit and kind, from its device's entry and the user's setting. At a hub, a remote site's entries have no `meta`, and instead
 * list in `guessed` the metrics whose kind is only a guess.
 */
export function factsOf(
  metric: string,
  { metrics, units, roles, kinds, meta, guessed = [] }: Partial<DeviceEntry> & { guessed?: string[] } = {},
  setting?: MetricSetting,
): ReturnType<ExportSite['describe']> {
  const own = <T>(all: Record<string, T> = {}): T | undefined => (Object.hasOwn(all, metric) ? all[metric] : undefined);
  const hasOtherRole = (own(roles) ?? 'counter') !== 'counter';
  const kind = own(kinds) ?? statedKindOf(metric, setting, hasOtherRole ? 'measurement' : undefined);
  // A Modbus metric's kind is a guess unless it is stated, since register maps treat every value in an energy unit as a counter.
  const isModbus = meta?.poll !== undefined && !/^https?:/i.test(meta.poll.source);
  const isGuess = guessed.includes(metric) || (isModbus && statedKindOf(metric, setting) === undefined);
  // A scale may have changed the unit that the name states.
  const none = Math.abs(setting?.scale ?? 1) !== 1 && unitInName(metric) ? '' : undefined;
  const includesExport = own(kinds) === 'measurement' && Number(metrics?.[`${metric}_export`]) > 0;
  return { unit: own(units) ?? setting?.unit ?? none, kind, isGuess, ...(includesExport && { includesExport }) };
}

import { z } from 'zod';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { Quota } from '../../../../core/base/structures/index.ts';
import { DAY_MS } from '../../../../core/base/time/units.ts';
import { HEADER_FIELDS, msOf } from '../../../../core/history/index.ts';
import { QUOTA_DEFAULTS } from '../../../../core/operations/hub.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { Sender } from '../receiver.ts';

/**
 * A site's backlog and history are refused once it has used this fraction of its daily quota. The rest is reserved for current readings.
 */
const LATE_SHARE = 0.8;
/**
 * An extra store operation counts as this many values against a site's daily quota. It is charged for each day after the first that a batch
 * has readings in, and for each point that the store rejects.
 */
export const OPERATION_VALUES = 100;
/** A site may bring in this many metric names that no other has, or an eighth of its `seriesMax` if that is more. */
const NAMES_MIN = 250;

const daySchema = z.object({ day: z.int(), values: z.number(), rejected: z.int(), reason: z.string().optional() });
export const daysSchema = z.array(z.tuple([z.string(), daySchema]));
export const seriesSchema = z.array(z.tuple([z.string(), z.string(), z.array(z.string())]));
export type DayUsage = z.output<typeof daySchema>;

/** What each site has used of its quota, and of the limits that all sites share. */
export class Usage {
  readonly days = new Map<string, DayUsage>();
  readonly devices: Quota;
  readonly names: Quota;
  /** The number of series of all sites. It only grows. */
  seriesCount = 0;
  readonly #sites = new Map<string, { series: number; names: number; devices: Map<string, Set<string>> }>();
  readonly #names = new Set<string>();

  constructor(shared: { devicesMax: number; namesMax: number }) {
    this.devices = new Quota('devices of connected sites', shared.devicesMax);
    this.names = new Quota('metric names of connected sites', shared.namesMax);
  }

  /** A site's counters for the present UTC day. */
  today(site: string, nowMs: number): DayUsage {
    const day = Math.floor(nowMs / DAY_MS);
    if (this.days.get(site)?.day !== day) this.days.set(site, { day, values: 0, rejected: 0 });
    return this.days.get(site) as DayUsage;
  }

  /** Charges a batch, and returns its cost. Throws HUB_OVER_QUOTA if the day's quota was used up before it. */
  charge({ site, quota }: Sender, points: readonly Point[], nowMs: number, isLive: boolean): number {
    const today = this.today(site, nowMs);
    const { valuesPerDayMax: max = QUOTA_DEFAULTS.valuesPerDayMax } = quota;
    if (points.length === 0) return 0;
    if (today.values >= (isLive ? max : LATE_SHARE * max))
      throw new LatticeError('HUB_OVER_QUOTA', `${site} has sent ${today.values} of its ${max} values for today.`);
    let cost = OPERATION_VALUES * (new Set(points.map((point) => Math.floor(msOf(point) / DAY_MS))).size - 1);
    for (const { fields } of points) {
      let values = 0;
      for (const [name, value] of Object.entries(fields))
        values += Number(!HEADER_FIELDS.has(name)) + (typeof value === 'string' ? Buffer.byteLength(value) >> 4 : 0);
      cost += Math.max(1, values);
    }
    today.values += cost;
    return cost;
  }

  /**
   * Charges the cost of reading or editing a site's stored history to its daily quota. The charge stops at LATE_SHARE of the quota, so that
   * one large edit cannot block the site's current readings.
   */
  chargeWork({ site, quota }: Sender, values: number, nowMs: number): void {
    const today = this.today(site, nowMs);
    const left = LATE_SHARE * (quota.valuesPerDayMax ?? QUOTA_DEFAULTS.valuesPerDayMax) - today.values;
    today.values += Math.ceil(Math.max(0, Math.min(values, left)));
  }

  /** Registers a point's series, or returns the reason to reject it. */
  admit(
    { site, quota: { seriesMax = QUOTA_DEFAULTS.seriesMax } }: Sender,
    { tags, fields }: Point,
  ): string | undefined {
    const [own, device] = [this.#of(site), tags['device'] as string];
    const known = own.devices.get(device);
    const added = Object.keys(fields).filter((name) => !HEADER_FIELDS.has(name) && !known?.has(name));
    if (known !== undefined && added.length === 0) return undefined;
    const names = added.filter((name) => !this.#names.has(name)).length;
    const namesMax = Math.max(NAMES_MIN, Math.floor(seriesMax / 8));
    if (own.series + Math.max(1, added.length) > seriesMax)
      return `${device} exceeds the site's quota of ${seriesMax} series`;
    if (names > 0 && own.names + names > namesMax)
      return `${device} exceeds the site's quota of ${namesMax} metric names`;
    if (!this.names.allows(site, names)) return 'the hub has no room for more metric names';
    if (known === undefined && !this.devices.allows(site)) return 'the hub has no room for more devices';
    this.add(site, device, added);
    return undefined;
  }

  /** Registers new series, whatever the limits. */
  add(site: string, device: string, metrics: readonly string[]): void {
    const [own, before] = [this.#of(site), this.#names.size];
    if (!own.devices.has(device)) this.devices.add(site, 1);
    const known = own.devices.getOrInsertComputed(device, () => new Set<string>());
    for (const name of metrics) for (const set of [known, this.#names]) set.add(name);
    own.series += Math.max(1, metrics.length);
    this.seriesCount += Math.max(1, metrics.length);
    own.names += this.#names.size - before;
    this.names.add(site, this.#names.size - before);
  }

  series(): z.output<typeof seriesSchema> {
    return [...this.#sites].flatMap(([site, { devices }]) =>
      Array.from(devices, ([device, metrics]): [string, string, string[]] => [site, device, [...metrics]]),
    );
  }

  #of(site: string) {
    return this.#sites.getOrInsertComputed(site, () => ({
      series: 0,
      names: 0,
      devices: new Map<string, Set<string>>(),
    }));
  }
}

import { MetricsQlReader, outputOf, quoteIdentifier } from '../../../core/clients/store-client/index.ts';
import type { ExportSite } from '../../../core/history/index.ts';
import type { Item } from '../../../core/hub/state.ts';
import type { SiteDevice } from '../../../core/operations/sites.ts';
import { MEASUREMENTS, textField } from '../../../core/protocol/index.ts';
import type { Needs } from '../../wiring/index.ts';

/*
 * Latest values are queried from the store rather than tracked as readings arrive. All of a hub's nodes share the store, and it already
 * reflects late readings, deletions and renames.
 */

/** A reading that is further in the future than this has a wrong clock. It is ignored, or it would hide the later readings. */
const AHEAD_MS_MAX = 60_000;
/** Limits the fields whose latest value is read, since each takes one InfluxQL query. */
const FIELDS_MAX = 500;

/** By `DEVICE/FIELD`. */
export type Latest = Map<string, { timeMs: number; value: number | string }>;

const fieldOf = (metric: string, type: string): string => (type === 'string' ? textField(metric) : metric);

export async function latestValues(
  { config, clock, store }: Needs<'store'>,
  site: string,
  devices: Item<'device'>[],
): Promise<Latest> {
  const toMs = Math.floor(clock.wallMs()) + AHEAD_MS_MAX;
  if (outputOf(config.store).language === 'metricsql') {
    const reader = new MetricsQlReader(config.store, { clock });
    return reader.latest(site, toMs).finally(() => reader.close());
  }
  const fields = new Set(devices.flatMap(({ types }) => Object.entries(types).map((each) => fieldOf(...each))));
  const latest: Latest = new Map();
  const rest = `FROM "${MEASUREMENTS.reading}" WHERE "site" = '${site}' AND time <= ${toMs}ms GROUP BY "device"`;
  for (const field of [...fields].slice(0, FIELDS_MAX)) {
    for (const { tags, values } of await store.query(`SELECT last(${quoteIdentifier(field)}) ${rest}`)) {
      const [timeMs, value] = values[0] as [number, number | string];
      latest.set(`${tags?.['device']}/${field}`, { timeMs, value });
    }
  }
  return latest;
}

/**
 * Combines a device's description with its latest values. `arrivedMs` is the time up to which the site's readings should have arrived. An
 * online device is shown as silent if its last reading was stale by then, which is always so for Infinity.
 */
export function withValues(
  site: string,
  [device, item]: [string, Item<'device'>],
  latest: Latest,
  arrivedMs: number,
  erasOf?: ExportSite['erasOf'],
): SiteDevice {
  const { removal: _removal, ownName: _ownName, merged: _merged, meters: _meters, ...shown } = item;
  const { types, staleAfterMs, calibrations: _calibrations, guessed: _guessed, ...described } = shown;
  const found = Object.entries(types).map(([metric, type]) => {
    const { timeMs = 0, value = null } = latest.get(`${device}/${fieldOf(metric, type)}`) ?? {};
    const typed = type === 'boolean' && value !== null ? value === 1 : value;
    const eras = erasOf?.(device, metric).filter(({ toMs }) => timeMs < toMs) ?? [];
    const hasOldUnit = eras[0]?.facts.unit !== eras.at(-1)?.facts.unit;
    return { metric, timeMs, value: type === 'unavailable' || hasOldUnit ? null : typed };
  });
  const unitChanges = Object.keys(types).flatMap((metric) => {
    const eras = erasOf?.(device, metric) ?? [];
    const unit = eras.at(-1)?.facts.unit ?? '';
    const others = eras.flatMap(({ facts, fromMs, toMs }) => (facts.unit === unit ? [] : { fromMs, toMs }));
    return others.length > 0 ? { metric, unit, others } : [];
  });
  const seenMs = Math.max(0, ...found.map(({ timeMs }) => timeMs));
  return {
    ...(described as Partial<SiteDevice>),
    site,
    device,
    state: item.state === 'online' && seenMs + staleAfterMs < arrivedMs ? 'silent' : item.state,
    availability: item.state === 'offline' ? 'offline' : undefined,
    meta: undefined,
    ...(unitChanges.length > 0 && { unitChanges }),
    lastSeenMs: seenMs || undefined,
    metrics: Object.fromEntries(found.map(({ metric, value }) => [metric, value])),
    older: found.flatMap(({ metric, timeMs }) => (timeMs < seenMs ? metric : [])),
  };
}

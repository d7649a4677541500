import type { Sees } from '../../../core/auth/index.ts';
import { nextTurn } from '../../../core/base/structures/index.ts';
import { type DeviceLabel, guessedKindOf, isRising, statedKindOf } from '../../../core/protocol/index.ts';
import type { DeviceLimits } from '../../devices/live-state/index.ts';
import { asExported, type DeviceEntry } from '../../devices/registry/index.ts';
import { type Family, familyOf } from './names.ts';

export interface PageSource {
  /** Read lazily, a few devices in each turn of the event loop. */
  devices: Iterable<DeviceEntry & DeviceLabel & { limits: () => DeviceLimits; leastLimitMs: number }>;
  nowMs: number;
  sees?: Sees | undefined;
  /** Replaces the limit on a value's age that follows from its reporting interval. */
  maxAgeMs?: number | undefined;
}

type Header = Pick<Family, 'name' | 'type' | 'help'>;

const SERIES_PER_TURN = 1_000;
const gauge = (name: string, help: string): Header => ({ name: `lattice_device_${name}`, type: 'gauge', help });
const LAST_SEEN = gauge('last_seen_timestamp_seconds', "When the device's last reading arrived");
const ONLINE = gauge('online', '1 while the device reports that it is online');
const INFO = gauge('info', "The device's display name, manufacturer and model");

/**
 * The latest values in Prometheus' text format 0.0.4, in chunks. prom-client would build the page in one turn of the event loop.
 * Samples have no timestamp, so that Prometheus marks a series as stale as soon as it is left out.
 */
export async function readingsPage({ devices, nowMs, maxAgeMs, sees }: PageSource): Promise<Buffer[]> {
  const families = new Map<string, Family>();
  const page = new Map<string, { chunks: Buffer[]; text: string }>();
  let series = 0;
  const add = ({ name, type, help }: Header, labels: string, value: number): void => {
    const part = page.getOrInsertComputed(name, () => ({
      chunks: [],
      text: `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`,
    }));
    if (Number.isFinite(value)) part.text += `${name}{${labels.slice(1)}} ${value}\n`;
    series++;
    if (part.text.length < 65_536) return;
    part.chunks.push(Buffer.from(part.text));
    part.text = '';
  };
  for (const each of devices) {
    const entry = asExported(each);
    const { site, device, location, label, meta, metrics, lastSeenMs, availability } = entry;
    const own = labelsOf({ site, device, location });
    add(INFO, own + labelsOf({ name: label, manufacturer: meta?.manufacturer, model: meta?.model }), 1);
    if (availability !== undefined) add(ONLINE, own, Number(availability === 'online'));
    if (lastSeenMs !== undefined) add(LAST_SEEN, own, Math.round(lastSeenMs) / 1_000);
    const limits =
      maxAgeMs === undefined && nowMs - (lastSeenMs ?? 0) <= entry.leastLimitMs ? undefined : entry.limits();
    for (const [metric, value] of Object.entries(metrics)) {
      if (sees?.(device, metric) === false || value === null || lastSeenMs === undefined) continue;
      // A state may be sent only when it changes, so `maxAgeMs` counts from its device's last reading.
      const isHeld = maxAgeMs !== undefined && typeof value !== 'number';
      if (
        limits &&
        nowMs - (isHeld ? lastSeenMs : limits.metric(metric).seenMs) > (maxAgeMs ?? limits.staleAfterMs(metric))
      )
        continue;
      for (const kind of kindsOf(entry, metric)) {
        const unit = ownValue(entry.units, metric);
        const key = JSON.stringify([metric, kind, unit]);
        const family = families.getOrInsertComputed(key, () => familyOf(metric, kind, unit));
        const labels =
          own + labelsOf({ metric, unit: family.unit, value: kind === 'text' ? String(value) : undefined });
        add(family, labels, kind === 'text' ? 1 : family.convert(Number(value)));
      }
    }
    if (series < SERIES_PER_TURN) continue;
    series = 0;
    await nextTurn();
  }
  const sorted = [...page].sort(([one], [other]) => (one < other ? -1 : 1));
  return sorted.flatMap(([, { chunks, text }]) => [...chunks, Buffer.from(text)]);
}

/**
 * The types under which a metric is exported. If its name suggests a counter, but the device declares another kind and no user has set one,
 * it is both a gauge and a counter. So the `_total` series that a scraper has stored continues once the device declares a kind.
 */
function kindsOf({ metrics, roles, kinds, settings }: DeviceEntry, metric: string): Parameters<typeof familyOf>[1][] {
  if (ownValue(roles, metric) === 'event') return [];
  if (typeof metrics[metric] !== 'number') return [typeof metrics[metric] === 'string' ? 'text' : 'boolean'];
  if (ownValue(roles, metric) === 'counter') return ['counter'];
  const isDeclared = ownValue(kinds, metric) !== undefined && !statedKindOf(metric, ownValue(settings, metric));
  return isDeclared && isRising(guessedKindOf(metric, '')) ? ['gauge', 'counter'] : ['gauge'];
}

function ownValue<T>(byMetric: Record<string, T> | undefined, metric: string): T | undefined {
  return byMetric !== undefined && Object.hasOwn(byMetric, metric) ? byMetric[metric] : undefined;
}

/** Each label with a leading comma. An empty one is left out, which means the same to Prometheus. */
function labelsOf(labels: Record<string, string | undefined>): string {
  let text = '';
  for (const [name, value] of Object.entries(labels)) {
    // The format has JSON's escapes for a backslash, a quote and a line feed, and none for other control characters.
    if (value) text += `,${name}=${JSON.stringify(value.replace(/(?!\n)[\p{Cc}\p{Cs}]/gu, '\ufffd'))}`;
  }
  return text;
}

import { hash } from 'node:crypto';
import { withoutUrls } from '../../../../core/base/errors/index.ts';
import { inSlices } from '../../../../core/base/structures/index.ts';
import { ITEMS, TIME_MS_MAX } from '../../../../core/hub/state.ts';
import { isProbe } from '../../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { isHeldState } from '../../../devices/registry/quantity.ts';
import { factsOf } from '../../../history/index.ts';
import type { Needs } from '../../../wiring/index.ts';
import { severityOf } from '../../alerts/core/index.ts';
import { type AlertService, activeAlerts, activeText, plainWords } from '../../alerts/index.ts';
import { deviceAtHub } from '../device-name.ts';

const VALUE_FRESH_MS = 300_000;
const EVENTS_MAX = 50;

/** A key and its JSON, which is undefined if the item is invalid. */
export type Encoded = [key: string, json: string | undefined];

export function alertItems({ state: mirror, naming: directory }: AlertService, { config, clock }: Needs): Encoded[] {
  // `site alert` alerts are not forwarded: two sites that are each other's hub would pass them back and forth for ever.
  const firing = activeAlerts(mirror, clock.wallMs()).filter(
    ({ state, rule }) => state === 'firing' && mirror.rules.get(rule)?.condition.kind !== 'site alert',
  );
  return firing.map((alert) => {
    const { rule, device, metric, isMissing } = alert;
    // The hub keeps showing this text as it ages, so the text omits how long a device has been silent, and marks an old value as such.
    const isAsFired = alert.value !== undefined && clock.wallMs() - alert.sinceMs > VALUE_FRESH_MS;
    const asOf = isAsFired ? ' (when the alert fired)' : '';
    const [text, us] = (['metric', 'us'] as const).map(
      (units) => withoutUrls(activeText(alert, mirror, directory, units, alert.sinceMs)) + asOf,
    );
    const item = {
      ...alert,
      device: deviceAtHub(config.site, config.site, device),
      text,
      isAsFired,
      ...(us !== text && { texts: { us } }),
    };
    const id = hash('sha256', JSON.stringify([rule, device, metric, isMissing]), 'base64url').slice(0, 12);
    // An invalid alert is sent as `{}`. If it were omitted, the hub would conclude that the alert has ended.
    return [`alert/${id}`, JSON.stringify(ITEMS.alert.safeParse(item).data ?? {})];
  });
}

/** The latest notifications of events. They stay listed, so that the hub gets those that occurred while it was unreachable. */
export function eventItems({ state: mirror, naming }: AlertService): Encoded[] {
  const sent = [...mirror.events.values()].flatMap(({ notification, isSilenced, queuedMs }) => {
    const rule = notification.isEvent && !isSilenced ? mirror.rules.get(notification.rule) : undefined;
    return rule && rule.condition.kind !== 'site alert' ? { notification, rule, atMs: Math.floor(queuedMs) } : [];
  });
  return sent.slice(-EVENTS_MAX).map(({ notification, rule, atMs }) => {
    const text = withoutUrls(plainWords(notification, naming, 'metric').text);
    const id = hash('sha256', notification.id, 'hex').slice(0, 16);
    return [`event/${id}`, JSON.stringify(ITEMS.event.safeParse({ atMs, severity: severityOf(rule), text }).data)];
  });
}

type Given = Needs<'authenticator' | 'devices' | 'livenessOf' | 'settings' | 'state'>;

/** Describes the site's devices for the hub. The list is sorted, so that truncating it to the size limit always omits the same devices. */
export async function deviceItems(site: Given): Promise<Encoded[]> {
  const items: Encoded[] = [];
  for await (const slice of inSlices(site.devices.scan())) {
    for (const entry of slice) {
      if (entry === undefined || isProbe(entry.device)) continue;
      if (entry.lastSeenMs === undefined && entry.availability !== 'offline') continue;
      const key = `device/${deviceAtHub(site.config.site, entry.site, entry.device)}`;
      items.push([key, JSON.stringify(ITEMS.device.safeParse(describe(site, entry)).data)]);
    }
  }
  const byKey = ([one]: Encoded, [other]: Encoded): number => (one < other ? -1 : 1);
  return [...items.sort(byKey), ...historyItems(site, new Map(items)).sort(byKey)];
}

/** Encodes the metric settings of devices whose only readings were imported from a file, so that the hub need not guess their units. */
function historyItems(site: Given, reported: ReadonlyMap<string, unknown>): Encoded[] {
  return [...site.state.settings.keys()].flatMap((owner): Encoded[] => {
    const [tag = '', device = ''] = owner.split('/');
    const key = `device/${deviceAtHub(site.config.site, tag, device)}`;
    const settings = reported.has(key) ? undefined : site.state.settings.latest(owner)?.settings;
    if (!settings?.size) return [];
    const entry = { site: tag, device, metrics: {}, settings: Object.fromEntries(settings) } as DeviceEntry;
    return [[key, JSON.stringify(ITEMS.device.safeParse({ ...describe(site, entry), isHistoryOnly: true }).data)]];
  });
}

function describe(parts: Given, entry: DeviceEntry): object {
  const [{ config, state, devices, authenticator }, { site, device, meta }] = [parts, entry];
  const set = site === config.site ? devices.labels.labelOf(device) : undefined;
  const { silence, liveness } = parts.livenessOf(entry);
  const isOffline = entry.availability === 'offline' && liveness !== 'away';
  const metrics = Object.keys({ ...entry.metrics, ...entry.settings }).sort();
  const each = (
    read: (metric: string, value: DeviceEntry['metrics'][string]) => unknown,
    base = {},
  ): object | undefined => {
    const found = metrics.map((metric) => [metric, read(metric, entry.metrics[metric] ?? null)]);
    const all = [...Object.entries(base), ...found.filter(([, result]) => result)];
    return all.length > 0 ? Object.fromEntries(all) : undefined;
  };
  const guessed = metrics.filter((metric) => factsOf(metric, entry, entry.settings?.[metric]).isGuess);
  const meters = parts.settings.record.meters?.filter((meter) => site === config.site && meter.device === device);
  const ownName = devices.ownName(device, site);
  const removal = authenticator.directory.records.get(ownName)?.removedIssue;
  const merged = devices.mergedWith(device, site, (removal ?? 0) * 1_000);
  return {
    ...entry,
    state: isOffline ? 'offline' : liveness === 'silent' ? 'silent' : 'online',
    staleAfterMs: (liveness === 'away' ? null : silence.limitMs) ?? TIME_MS_MAX,
    isAway: liveness === 'away' || undefined,
    removal: authenticator.directory.isComplete ? removal : null,
    ownName: ownName === device ? undefined : ownName,
    merged: merged.length > 0 ? merged : undefined,
    label: set?.label ?? meta?.name,
    location: set?.location ?? meta?.area,
    types: each((metric, value) => metric in entry.metrics && (value === null ? 'unavailable' : typeof value)) ?? {},
    roles: each(
      (metric, value) => typeof value === 'number' && isHeldState(metric, value, entry) && 'state',
      entry.roles,
    ),
    guessed: guessed.length > 0 ? guessed : undefined,
    meters: meters?.[0] && meters.map(({ metric }) => metric),
    calibrations: each((metric) => {
      const versions = state.settings.calibrations(`${site}/${device}`, metric);
      return versions.length > 0 && versions;
    }),
  };
}

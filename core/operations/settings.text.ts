// The texts that `lattice site` and the Settings page share. They are kept out of settings.ts, because the browser bundle reduces that file
// to each operation's method and path.
import type { ChecklistStep, Expiring, NodeUsage, Override, SettingName, SettingsView } from './settings.ts';

export const SETTING_LABELS: Record<SettingName, string> = {
  timeZone: 'Time zone',
  retentionDays: 'Retention',
  publicUrl: 'Public URL',
  trustedProxies: 'Trusted proxies',
  allowedOrigins: 'Allowed origins',
  units: 'Units',
  notify: 'Problems go to',
};

export const STEP_LABELS: Record<ChecklistStep, string> = {
  login: 'Your own login',
  region: 'Time zone and units',
  phone: 'Your phone',
  device: 'A first device',
  alarm: 'A first alarm',
  heartbeat: 'A heartbeat',
  backup: 'A backup on another disk',
  recoveryCode: 'A recovery code',
};

const OUTDATED = 'Too few nodes are online to confirm these settings, so they may be outdated.';

const counted = (count: number, unit: string): string =>
  `${count.toLocaleString('en')} ${unit}${count === 1 ? '' : 's'}`;

function valueText(value: string | number | string[] | undefined): string {
  return typeof value === 'number' ? counted(value, 'day') : [value].flat().join(', ') || 'none';
}

export function settingRows({ settings }: SettingsView, nodes: readonly NodeUsage[]): [label: string, value: string][] {
  const ofStore = nodes.find((node) => node.storeRetentionDays)?.storeRetentionDays ?? "the store's own";
  const shown = {
    ...settings,
    units: settings.units === 'us' ? 'US' : 'metric',
    retentionDays: settings.retentionDays ?? ofStore,
    notify: settings.notify ?? 'nobody',
  };
  return Object.entries(SETTING_LABELS).map(([name, label]) => [label, valueText(shown[name as SettingName])]);
}

export function notesOf({ state, saved, overrides }: SettingsView): string[] {
  return [...overrides.map((each) => overrideText(each, saved)), ...(state === 'current' ? [] : [OUTDATED])];
}

export function overrideText({ name, value, key, node }: Override, { [name]: saved }: SettingsView['saved']): string {
  const where = key.endsWith('readingsDays') ? `${key}, or lattice up --keep-days` : key;
  const then = saved ? ` The saved value, ${valueText(saved)}, then applies.` : '';
  return `${SETTING_LABELS[name]} is fixed at ${valueText(value)} by settings.yaml on ${node} (${where}). To change it here, remove it there and restart that node.${then}`;
}

export function expiringText({ beforeMs, values, devices = 0, hasRollups, timeZone }: Expiring): string {
  const before = new Intl.DateTimeFormat('en-GB', { timeZone, dateStyle: 'long', timeStyle: 'short' }).format(beforeMs);
  const amount =
    values === undefined
      ? 'the store could not count them'
      : values === 0
        ? 'there are none yet'
        : `${counted(values, 'value')} of ${counted(devices, 'device')}`;
  const kept = hasRollups ? 'Minute and hour summaries of numbers are kept.' : 'No summaries are kept.';
  return `This permanently deletes the readings from before ${before} (${amount}) and the alert history of that time. Later ones are deleted as they reach that age. ${kept}`;
}

export function forecastText({ hasStore, growthBytesPerDay, fullInDays: days }: NodeUsage): string {
  if (days !== undefined) return fullText(days);
  if (!hasStore) return 'no forecast, as readings are stored elsewhere';
  if (growthBytesPerDay === undefined) return "no forecast without three days of the store's history";
  return 'readings are not taking more space';
}

export function fullText(days: number): string {
  if (days < 1) return 'full within a day';
  if (days > 3_650) return 'room for more than 10 years';
  const [length, unit] = days < 60 ? [1, 'day'] : days < 730 ? [30.44, 'month'] : [365.25, 'year'];
  return `full in about ${counted(Math.round(days / length), unit)}`;
}

/** A machine cannot tell whether its lease is reserved already. */
export const reservationAdvice = ({ address, mac }: { address: string; mac: string }): string =>
  `The address ${address} is from DHCP, so your router may change it and cut off your devices. If you have not yet, reserve it in the router for the MAC address ${mac}.`;

/** The backups of a site that has chosen no others. */
export const BACKUP_DEFAULTS = { schedule: 'daily', keep: 7 };

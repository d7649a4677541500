import { oneLine, table } from '../../core/base/command/output.ts';
import type { DeviceDetails } from '../../core/operations/device-view.ts';
import type { ProfileView } from '../../core/operations/profiles.ts';

export function selectorText({ devices = [], exclude = [], where = [] }: ProfileView): string {
  return [...devices, ...where, ...exclude.map((pattern) => `not ${pattern}`)].join(', ') || 'all devices';
}

export function matchesText({ matches, examples }: ProfileView): string {
  if (matches === 0) return 'No device matches yet. One that matches later gets it.';
  const names = examples.join(', ') + (matches > examples.length ? ', …' : '');
  return `${matches === 1 ? '1 device matches' : `${matches} devices match`} now: ${names}. One that matches later gets it too.`;
}

export function originTable({ profiles = [], origins = [] }: DeviceDetails): string {
  const rows = origins.map(({ kind, name, option, value, profile, overrides }) => [
    [kind, name, option].filter(Boolean).join(' '),
    kind === 'sensor' ? (value ? 'on' : 'not on this Pi') : oneLine(JSON.stringify(value), 80),
    (profile ? `profile ${profile}` : 'the device') + (overrides[0] ? `, over ${overrides.join(', ')}` : ''),
  ]);
  return `Profiles: ${profiles.join(', ')}${rows[0] ? `\n\n${table(['SETTING', 'VALUE', 'FROM'], rows)}` : ''}`;
}

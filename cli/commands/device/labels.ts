import { resolve } from 'node:path';
import { printResult } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { callGateways, type Input } from '../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { isLabel } from '../../../core/protocol/devices/device-labels.ts';
import {
  attributeKeySchema,
  type DeviceLabel,
  type DeviceSettings,
  deviceSettingsSchema,
  secretAttributes,
  secretText,
} from '../../../core/protocol/index.ts';
import { spanText } from '../../../core/protocol/liveness/words.ts';
import { assertName } from '../../../core/site/accounts/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { durationMs } from '../../arguments/duration.ts';
import { warnOfUses } from '../../clients/device-names.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { MeshOptions } from '../../clients/site.ts';

export type SetOptions = MeshOptions & DeviceLabel & { silentAfter?: string; attribute?: Record<string, string> };

export const hasSettings = ({ label, location, silentAfter, attribute }: SetOptions): boolean =>
  (label ?? location ?? silentAfter ?? attribute) !== undefined;

/**
 * Returns the name for a new device: `text` itself, or if `text` is a display label such as "Cold room", a name derived from it. `check`
 * may throw to reject a derived name. It runs before the name is reserved, so that a rejected name stays free.
 */
export async function newName(
  options: MeshOptions,
  text: string,
  kind?: Input<typeof DEVICES.reserve, 'body'>['kind'],
  check?: (device: string) => Promise<unknown>,
): Promise<string> {
  if (!isLabel(text)) return text;
  const reserve = (dryRun: boolean) => callSite(options, DEVICES.reserve, { body: { label: text, kind, dryRun } });
  await check?.((await reserve(true)).device);
  return (await reserve(false)).device;
}

export async function deviceSet(device: string, options: SetOptions): Promise<number> {
  const set = await setLabel(device, options);
  const text = `${device}\n  Label       ${set.label ?? '-'}\n  Location    ${set.location ?? '-'}`;
  const limit = set.silentAfterMs ? `after ${spanText(set.silentAfterMs)}` : options.silentAfter;
  const attributes = Object.entries(set.attributes ?? {}).map(([key, value]) => `${key}=${value}`);
  const more = [limit && `Silent      ${limit}`, attributes[0] && `Attributes  ${attributes.join(', ')}`];
  return printResult(options.json, set, [text, ...more].filter(Boolean).join('\n  '));
}

export async function setAway(
  device: string,
  options: SetOptions & { away: boolean },
  hasOthers: boolean,
): Promise<number> {
  assertName(device);
  if (hasOthers || hasSettings(options))
    throw new LatticeError('USAGE', 'Give --away or --no-away without other settings.');
  const endpoints = loadEndpoints(resolve(options.data));
  const call = { params: { site: endpoints.site, device }, body: { isAway: options.away } };
  const text = options.away
    ? `${device} is put away. Switch it off within a day; it is watched again as soon as it returns.`
    : `${device} is expected to report again.`;
  return printResult(options.json, await callGateways(endpoints, ALERTS.away, call), text);
}

/** The change that the options describe. Throws USAGE. */
export function settingsIn(options: SetOptions): DeviceSettings {
  const { label, location, silentAfter, attribute: attributes } = options;
  if (!hasSettings(options))
    throw new LatticeError('USAGE', 'Give --label, --location, --attribute, --silent-after or a polling option.');
  for (const key of Object.keys(attributes ?? {})) {
    const fault = attributeKeySchema.safeParse(key).error?.issues[0];
    if (fault) throw new LatticeError('USAGE', `The attribute name ${JSON.stringify(key)} ${fault.message}.`);
  }
  const [secret] = secretAttributes(attributes);
  if (secret !== undefined) throw new LatticeError('USAGE', `${secretText(secret)}.`);
  const body: DeviceSettings = { label, location, attributes };
  if (silentAfter !== undefined) body.silentAfterMs = silentAfter === 'auto' ? null : durationMs(silentAfter);
  const issue = deviceSettingsSchema.safeParse(body).error?.issues[0];
  if (issue?.path[0] === 'silentAfterMs')
    throw new LatticeError('USAGE', `--silent-after ${issue.message}, such as 90m or 2h, or auto.`);
  if (issue !== undefined)
    throw new LatticeError('USAGE', `--${issue.path.join(' ').replace('attributes', 'attribute')} ${issue.message}.`);
  return body;
}

export async function setLabel(device: string, options: SetOptions): Promise<DeviceSettings> {
  assertName(device);
  const [body, { location }] = [settingsIn(options), options];
  const endpoints = loadEndpoints(resolve(options.data));
  const params = { site: endpoints.site, device };
  if (location !== undefined) await warnOfUses(options, { devices: device, moveTo: location });
  return callGateways(endpoints, DEVICES.label, { params, body });
}

import type { Device, DeviceSnapshot } from '../../../core/operations/device-view.ts';
import { displayNameOf } from '../../../core/protocol/devices/listing.ts';
import { SIMULATOR } from '../../../core/protocol/index.ts';
import { livenessOf } from '../../../core/protocol/liveness/index.ts';
import { markedUnits } from '../../../core/protocol/units/index.ts';
import { chartRolesOf } from './metric-order.ts';
import type { DeviceRow, DeviceState } from './types.ts';

/** Applies to a device whose limit the gateway does not know. */
const UNKNOWN = { limitMs: 600_000 };

/** A device of this site or of a connected one, as a gateway returns it. */
export type GatewayDevice = DeviceSnapshot &
  Pick<Device, 'state'> &
  Partial<Omit<Device, keyof DeviceSnapshot>> & { isAway?: boolean | undefined };

/** The state that follows from the device's last reading alone, for when no gateway's verdict applies. */
export function stateByAge({ availability, lastSeenMs, silence }: GatewayDevice, nowMs: number): DeviceState {
  if (availability === 'offline') return 'offline';
  return livenessOf({ lastSeenMs, silence: silence ?? UNKNOWN }, nowMs) === 'silent' ? 'silent' : 'online';
}

/** A gateway's device in the form that the pages and the console's API show. */
export function rowOf(device: GatewayDevice, nowMs: number): DeviceRow {
  const { meta, state, metrics, label, location, attributes, units, states, kinds, roles, settings = {} } = device;
  const { older = [], overdue = [], importedUntilMs } = device;
  const texts = (option: 'unit' | 'label' | 'states'): Record<string, string> =>
    Object.fromEntries(Object.entries(settings).flatMap(([name, { [option]: text }]) => (text ? [[name, text]] : [])));
  return {
    id: device.device,
    name: displayNameOf(device),
    area: location || meta?.area || null,
    ...(label && { label }),
    ...(location && { location }),
    ...(attributes && { attributes }),
    model: meta?.model ?? null,
    ...(meta?.software && { firmware: meta.software }),
    source: meta?.source ?? 'unknown',
    ...(meta?.manufacturer === SIMULATOR && { isSimulated: true }),
    ...((device.account === 'registered' || device.account === 'locked-out') && { hasAccount: true }),
    ...(device.isHub && { isHub: true }),
    ...((device.isAway || state === 'away') && { isAway: true }),
    state: state === 'away' || state === 'never' ? stateByAge(device, nowMs) : state,
    lastSeenMs: device.lastSeenMs ?? null,
    tsMs: device.tsMs ?? null,
    silence: device.silence,
    intervalMs: device.silence?.intervalMs ?? null,
    readings: 0,
    // An overdue value is shown as unavailable, since it would look as recent as the device's last reading.
    values: {
      // An event has no value, but is listed for the charts and the forms.
      ...Object.fromEntries(
        Object.entries(roles ?? {}).flatMap(([name, role]) => (role === 'event' ? [[name, '']] : [])),
      ),
      ...metrics,
      ...Object.fromEntries(overdue.flatMap((name) => (older.includes(name) ? [[name, null]] : []))),
    },
    ...(importedUntilMs === undefined ? older.length > 0 && { older } : { importedUntilMs }),
    ...(units && { units }),
    ...((device.settings ?? states) && {
      units: { ...units, ...texts('unit') },
      labels: texts('label'),
      states: { ...states, ...texts('states') },
    }),
    ...markedUnits(device),
    ...((kinds ?? roles) && { roles: { ...roles, ...chartRolesOf(kinds, roles) } }),
    spark: null,
  };
}

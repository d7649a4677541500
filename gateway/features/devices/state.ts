import type { DEVICE_STATES } from '../../../core/protocol/index.ts';
import { type Liveness, livenessOf, SILENCE_MS } from '../../../core/protocol/liveness/index.ts';
import type { DeviceLimits, Presence } from '../../devices/live-state/index.ts';
import type { Needs } from '../../wiring/index.ts';
import type { Firing } from '../alerts/index.ts';

export type DeviceState = Exclude<(typeof DEVICE_STATES)[number], 'alarm'>;

/** Judges devices at the present time. Builds a device's entry, which is slow, only if it may be silent. */
export function stateReader(site: Needs<'devices' | 'features' | 'state'>) {
  const { devices, state, config } = site;
  const [away, nowMs] = [site.features.with('isAway'), site.clock.wallMs()];
  const isAway = ({ site, device }: Presence): boolean =>
    site === config.site && away.some((each) => each.isAway(device));
  const judge = (of: Presence, limits?: DeviceLimits): Liveness => {
    const { lastSeenMs } = of;
    if (isAway(of)) return 'away';
    if (lastSeenMs === undefined) return 'silent';
    if (limits) return livenessOf({ lastSeenMs, silence: limits.whole }, nowMs);
    const ageMs = Math.abs(nowMs - lastSeenMs);
    if (ageMs <= (state.devices.silentAfterMsOf(of.site, of.device) ?? SILENCE_MS.least)) return 'reporting';
    if (ageMs <= state.devices.leastLimitMs(of.site, of.device, true)) return 'reporting';
    const entry = devices.entryIn(of.site, of.device);
    return entry ? judge(entry, devices.limitsOf(entry)) : 'silent';
  };
  const stateOf = (of: Presence, liveness?: Liveness): DeviceState => {
    if (isAway(of)) return 'away';
    if (of.availability === 'offline') return 'offline';
    if (of.lastSeenMs === undefined) return 'never';
    return (liveness ?? judge(of)) === 'reporting' ? 'online' : 'silent';
  };
  return { livenessOf: judge, stateOf };
}

/** A rule may report a silence before the device's own limit has passed. */
export function withAlerts(state: DeviceState, seenMs = 0, firing: readonly Firing[] = []): DeviceState {
  const isReported = state === 'online' && firing.some((each) => each.isSilence && seenMs < (each.firedAtMs ?? 0));
  return isReported ? 'silent' : state;
}

import { SILENCE_MS } from '../../../core/liveness/index.ts';
import type { DEVICE_STATES } from '../../../core/protocol/index.ts';
import type { Site } from '../../wiring/index.ts';
import type { Firing } from '../alerts/index.ts';

export type DeviceState = Exclude<(typeof DEVICE_STATES)[number], 'alarm'>;

/** Judges devices at the present time. Builds a device's entry, which is slow, only if it may be silent. */
export function stateReader(
  site: Site,
): (device: string, seenMs: number | undefined, isOffline: boolean) => DeviceState {
  const { devices, state, config } = site;
  const [away, nowMs] = [site.features.with('isAway'), site.clock.wallMs()];
  return (device, seenMs, isOffline) => {
    if (away.some((each) => each.isAway(device))) return 'away';
    if (isOffline) return 'offline';
    if (seenMs === undefined) return 'never';
    const ageMs = Math.abs(nowMs - seenMs);
    if (ageMs <= (devices.labels.silentAfterMsOf(device) ?? SILENCE_MS.least)) return 'online';
    if (ageMs <= state.devices.leastLimitMs(config.site, device, true)) return 'online';
    const entry = devices.entry(device);
    return entry && site.livenessOf(entry).liveness === 'reporting' ? 'online' : 'silent';
  };
}

/** A rule may report a silence before the device's own limit has passed. */
export function withAlerts(state: DeviceState, seenMs = 0, firing: readonly Firing[] = []): DeviceState {
  const isReported = state === 'online' && firing.some((each) => each.isSilence && seenMs < (each.firedAtMs ?? 0));
  return isReported ? 'silent' : state;
}

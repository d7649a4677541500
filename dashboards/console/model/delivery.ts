import { type GatewayStatus, gapText, meshDelivery } from '../../../core/protocol/index.ts';
import type { DeliveryRow } from './types.ts';

const DEVICES_MAX = 10;

/** Sums the delivery counts in each gateway's last status; null until a gateway reports the brokers' counts. */
export function deliveryOf(statuses: readonly Pick<GatewayStatus, 'delivery' | 'deadLetters'>[]): DeliveryRow | null {
  const delivery = meshDelivery(statuses);
  if (delivery === undefined) return null;
  const { counts, unknown, origins, devices, gaps } = delivery;
  return {
    counts,
    unknown,
    unreachable: origins
      .filter(({ state, recovered = state !== 'unreachable' }) => !recovered)
      .map(({ broker }) => broker),
    openGaps: gaps.filter(({ acknowledged }) => !acknowledged).map(gapText),
    lostBy: gaps.flatMap((gap) => (gap.cause === 'SHIM_MEMORY_LOST' && !gap.acknowledged ? gap.devices : [])),
    hasDeadLetters: counts.rejected > 0 && statuses.some(({ deadLetters = 0 }) => deadLetters > 0),
    devices: devices.filter(({ outcome }) => outcome !== 'duplicates').slice(0, DEVICES_MAX),
  };
}

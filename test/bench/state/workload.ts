import { type Random, seededRandom } from '../../../core/base/random/index.ts';

export const DEVICES = 1_000;
export const FIELDS = ['temperature', 'humidity', 'co2', 'battery', 'rssi', 'pressure', 'light', 'uptime'] as const;

/** One field of one device gets a new value. */
export interface Update {
  device: string;
  field: string;
  value: number;
}

/** The initial values that both replicas share. */
export function* initial(): Generator<Update> {
  const random = seededRandom('state bench');
  for (let device = 0; device < DEVICES; device++) {
    for (const field of FIELDS) yield { device: nameOf(device), field, value: reading(random) };
  }
}

/** One side's updates during the partition: rounds over all devices, each changing a seeded random field. */
export function* apart(side: 'left' | 'right', updatesPerDevice: number): Generator<Update> {
  const random = seededRandom(`state bench ${side}`);
  for (let round = 0; round < updatesPerDevice; round++) {
    for (let device = 0; device < DEVICES; device++) {
      const field = FIELDS[random.below(FIELDS.length)] as string;
      yield { device: nameOf(device), field, value: reading(random) };
    }
  }
}

/** Two decimals, like sensor values. */
function reading(random: Random): number {
  return Math.round(random.next() * 10_000) / 100;
}

export function nameOf(device: number): string {
  return `north/device-${String(device).padStart(4, '0')}`;
}

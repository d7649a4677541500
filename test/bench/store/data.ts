/** Sensor-like data: temperatures on a random walk in tenths, from each device every 10 s. */
export interface DataSpec {
  measurement: string;
  devices: number;
  points: number;
  batch: number;
}

/** 2026-01-01, in s. */
export const START_S = 1_767_225_600;
export const INTERVAL_S = 10;
/** Devices share a room tag, for GROUP BY queries. */
const ROOMS = 20;
const JITTER_MS = 40;

/** Deterministic line protocol bodies of `batch` points each. */
export function* bodies({ measurement, devices, points, batch }: DataSpec): Generator<Buffer> {
  const tenths = new Int32Array(devices).fill(215);
  let seed = 12_345;
  const random = (): number => {
    // Lehmer's generator (Park and Miller 1988); any repeatable one will do.
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647;
  };
  let lines: string[] = [];
  for (let point = 0; point < points; point++) {
    const device = point % devices;
    const tick = Math.floor(point / devices);
    tenths[device] = (tenths[device] as number) + Math.floor(random() * 5) - 2;
    const stamp = `${START_S + tick * INTERVAL_S}${String(Math.floor(random() * JITTER_MS)).padStart(3, '0')}000000`;
    const text = ((tenths[device] as number) / 10).toFixed(1);
    lines.push(`${measurement},device=mote-${device},room=r${device % ROOMS} temperature=${text} ${stamp}`);
    if (lines.length < batch && point < points - 1) continue;
    yield Buffer.from(`${lines.join('\n')}\n`);
    lines = [];
  }
}

/** The data's end time, in s. */
export function endS({ devices, points }: Pick<DataSpec, 'devices' | 'points'>): number {
  return START_S + Math.ceil(points / devices) * INTERVAL_S;
}

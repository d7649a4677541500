import { diurnal } from '../generators/shapes.ts';

/* The demo's greenhouse and cold room. One model produces the history and the live readings, so they join without a step. */

export const DEMO_PLUGS = ['demo-cooler', 'demo-lamp'] as const;
export type DemoPlug = (typeof DEMO_PLUGS)[number];

// The names say "demo", so that a user's rule for the location "Greenhouse" or for `freezer*` never acts on these devices.
const [GREENHOUSE, COLD_ROOM] = ['Greenhouse (demo)', 'Cold room (demo)'];
export const DEMO_DEVICES = {
  'demo-air': { label: 'Greenhouse air', location: GREENHOUSE },
  'demo-bed': { label: 'Tomato bed', location: GREENHOUSE },
  'demo-lamp': { label: 'Grow lamp', location: GREENHOUSE },
  'demo-cold': { label: 'Cold room air', location: COLD_ROOM },
  'demo-cooler': { label: 'Cooling unit', location: COLD_ROOM },
  'demo-freezer': { label: 'Freezer', location: COLD_ROOM },
} as const;
export type DemoDevice = keyof typeof DEMO_DEVICES;
export type DemoReadings = Record<DemoDevice, Record<string, number>>;

export const THERMOSTAT = { onAboveCel: 5, hysteresisCel: 2 } as const;
const POWER_W: Record<DemoPlug, number> = { 'demo-cooler': 620, 'demo-lamp': 150 };
const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;

export class Greenhouse {
  readonly plugs: Record<DemoPlug, { isOn: boolean; energyKwh: number }> = {
    'demo-cooler': { isOn: false, energyKwh: 412 },
    'demo-lamp': { isOn: false, energyKwh: 37 },
  };
  coldCel = 4;
  readonly #utcOffsetMs: number;

  constructor(utcOffsetMs: number) {
    this.#utcOffsetMs = utcOffsetMs;
  }

  /** Advances by `stepMs`, a few minutes at most, up to `tsMs`. */
  step(tsMs: number, stepMs: number): void {
    const hours = stepMs / HOUR_MS;
    const towardsCel = this.plugs['demo-cooler'].isOn ? -8 : this.#outsideCel(tsMs);
    this.coldCel += (towardsCel - this.coldCel) * hours * 0.25;
    for (const name of DEMO_PLUGS) this.plugs[name].energyKwh += (this.#powerW(name, tsMs) * hours) / 1_000;
  }

  read(tsMs: number): DemoReadings {
    const hour = this.#hour(tsMs);
    const sun = Math.max(0, diurnal({ mean: 0, amplitude: 1, peakHour: 13 }, hour)) * (0.75 + 0.25 * wave(tsMs, 53));
    const airCel = this.#outsideCel(tsMs) + 2 + 8 * sun + 0.3 * wave(tsMs, 0.7);
    const plug = (name: DemoPlug): Record<string, number> => ({
      relay: Number(this.plugs[name].isOn),
      power: round(this.#powerW(name, tsMs), 0),
      energy: round(this.plugs[name].energyKwh, 3),
    });
    return {
      'demo-air': {
        temperature: round(airCel),
        humidity: round(108 - 2 * airCel + 2 * wave(tsMs, 3)),
        illuminance: round(42_000 * sun + (this.plugs['demo-lamp'].isOn ? 4_000 : 0), 0),
        battery: 87,
      },
      'demo-bed': {
        // The bed is watered every other day at 07:00.
        soil_moisture: round(52 - 0.45 * (((tsMs + this.#utcOffsetMs) / HOUR_MS - 7) % 48)),
        temperature: round(diurnal({ mean: 17, amplitude: 1.5, peakHour: 18 }, hour) + wave(tsMs, 110)),
        battery: 64,
      },
      'demo-lamp': plug('demo-lamp'),
      'demo-cold': { temperature: round(this.coldCel, 2), humidity: round(86 + 2 * wave(tsMs, 5)), battery: 92 },
      'demo-cooler': plug('demo-cooler'),
      'demo-freezer': { temperature: round(-19 + 0.8 * wave(tsMs, 1.5) + 0.4 * wave(tsMs, 31)), battery: 78 },
    };
  }

  /** Runs the model up to `toMs`, with the plugs switched as an owner would. Yields every five minutes, and on each switching. */
  *history(fromMs: number, toMs: number): Generator<[tsMs: number, readings: DemoReadings]> {
    const { 'demo-cooler': cooler, 'demo-lamp': lamp } = this.plugs;
    for (let minutes = Math.floor((toMs - fromMs) / MINUTE_MS); minutes >= 0; minutes--) {
      const tsMs = toMs - minutes * MINUTE_MS;
      this.step(tsMs, MINUTE_MS);
      const [wasCooling, wasLit] = [cooler.isOn, lamp.isOn];
      cooler.isOn = this.coldCel > THERMOSTAT.onAboveCel - (cooler.isOn ? THERMOSTAT.hysteresisCel : 0);
      lamp.isOn = Math.abs(this.#hour(tsMs) - 19) < 2 + wave(tsMs - this.#hour(tsMs) * HOUR_MS, 110);
      if (minutes % 5 === 0 || cooler.isOn !== wasCooling || lamp.isOn !== wasLit) yield [tsMs, this.read(tsMs)];
    }
  }

  #hour(tsMs: number): number {
    return ((tsMs + this.#utcOffsetMs) / HOUR_MS) % 24;
  }

  #outsideCel(tsMs: number): number {
    return diurnal({ mean: 15, amplitude: 4, peakHour: 15 }, this.#hour(tsMs)) + 3 * wave(tsMs, 110);
  }

  #powerW(name: DemoPlug, tsMs: number): number {
    return this.plugs[name].isOn ? POWER_W[name] * (1 + 0.02 * wave(tsMs, 0.05)) : 0;
  }
}

/** Smooth and irregular, from -1 to 1. It depends only on the time, so it also continues across a restart. */
function wave(tsMs: number, periodH: number): number {
  const angle = (2 * Math.PI * tsMs) / (periodH * HOUR_MS);
  return 0.65 * Math.sin(angle) + 0.35 * Math.sin(angle * Math.E);
}

function round(value: number, decimals = 1): number {
  return Number(value.toFixed(decimals));
}

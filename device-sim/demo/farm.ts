import { HOUR_MS, MINUTE_MS } from '../../core/base/time/units.ts';
import { diurnal } from '../generators/shapes.ts';
import { historyLine } from '../history.ts';
import { DEMO_PLUGS, type DemoDevice, type DemoPlug, type DemoReadings } from './devices.ts';

export const THERMOSTAT = { onAboveCel: 5, offBelowCel: 3 } as const;
const POWER_W: Record<DemoPlug, number> = { 'demo-cooler': 620, 'demo-lamp': 150, 'demo-fan': 180, 'demo-pump': 750 };
const STEP_MINUTES = 3;
const RECENT_MINUTES = 8 * 24 * 60;

/** Simulates the demo's farm. It produces both the history and the live readings, so that values do not jump where the two meet. */
export class DemoFarm {
  readonly plugs: Record<DemoPlug, { isOn: boolean; energyKwh: number }> = {
    'demo-cooler': { isOn: false, energyKwh: 412 },
    'demo-lamp': { isOn: false, energyKwh: 37 },
    'demo-fan': { isOn: false, energyKwh: 58 },
    'demo-pump': { isOn: false, energyKwh: 21 },
  };
  #coldCel = 4;
  #soilPercent = 45;
  #meterKwh = 8_640;
  /** How far the fan has cooled the greenhouse. */
  #ventedCel = 0;
  /**
   * The devices that the site lacks, since it was created without them. No automation can control an absent plug, so the model turns it on and
   * off itself. An absent door is simulated as always shut.
   */
  #absent: DemoDevice[] = [];
  #steppedMs: number | undefined;
  readonly #utcOffsetMs: number;

  constructor(utcOffsetMs: number) {
    this.#utcOffsetMs = utcOffsetMs;
  }

  /** Continues from the devices' last values, so that no counter runs backwards after a restart. */
  resume(last: (device: DemoDevice, metric: string) => unknown): void {
    for (const name of DEMO_PLUGS) {
      const energyKwh = Number(last(name, 'energy') ?? this.plugs[name].energyKwh);
      this.plugs[name] = { isOn: Boolean(last(name, 'relay')), energyKwh };
    }
    this.#absent = (['demo-fan', 'demo-pump'] as const).filter((name) => last(name, 'energy') === undefined);
    if (last('demo-door', 'contact') === undefined) this.#absent.push('demo-door');
    this.#coldCel = Number(last('demo-cold', 'temperature') ?? this.#coldCel);
    this.#soilPercent = Number(last('demo-bed', 'soil_moisture') ?? this.#soilPercent);
    this.#meterKwh = Number(last('demo-meter', 'energy') ?? this.#meterKwh);
  }

  /** Advances to the present. The farm stands still while the machine is suspended. */
  stepTo(tsMs: number): void {
    const stepMs = Math.min(tsMs - (this.#steppedMs ?? tsMs), STEP_MINUTES * MINUTE_MS);
    this.#steppedMs = tsMs;
    if (stepMs > 0) this.step(tsMs, stepMs);
  }

  /** Advances by `stepMs`, a few minutes at most, up to `tsMs`. */
  step(tsMs: number, stepMs: number): void {
    const hours = stepMs / HOUR_MS;
    this.#switchPlugs(tsMs, this.#absent);
    const towardsCel = this.plugs['demo-cooler'].isOn ? -8 : this.#outsideCel(tsMs);
    this.#coldCel += (towardsCel - this.#coldCel) * hours * 0.25;
    if (this.#isDoorOpen(tsMs)) this.#coldCel += (18 - this.#coldCel) * hours * 0.7;
    this.#ventedCel += ((this.plugs['demo-fan'].isOn ? 3 : 0) - this.#ventedCel) * hours * 4;
    this.#soilPercent +=
      (this.plugs['demo-pump'].isOn ? 60 - this.#soilPercent : (15 - this.#soilPercent) / 90) * hours;
    this.#meterKwh += (this.#totalW(tsMs) * hours) / 1_000;
    for (const name of DEMO_PLUGS) this.plugs[name].energyKwh += (this.#powerW(name, tsMs) * hours) / 1_000;
  }

  read(tsMs: number): DemoReadings {
    const hour = this.#hour(tsMs);
    const airCel = this.#airCel(tsMs);
    const plug = (name: DemoPlug): Record<string, number> => ({
      relay: Number(this.plugs[name].isOn),
      power: round(this.#powerW(name, tsMs), 0),
      energy: round(this.plugs[name].energyKwh, 3),
    });
    return {
      'demo-air': {
        temperature: round(airCel),
        humidity: round(108 - 2 * airCel + 2 * wave(tsMs, 3)),
        illuminance: round(42_000 * this.#sun(tsMs) + (this.plugs['demo-lamp'].isOn ? 4_000 : 0), 0),
        battery: 87,
      },
      'demo-bed': {
        soil_moisture: round(this.#soilPercent),
        temperature: round(diurnal({ mean: 17, amplitude: 1.5, peakHour: 18 }, hour) + wave(tsMs, 110)),
        battery: 64,
      },
      'demo-lamp': plug('demo-lamp'),
      'demo-fan': plug('demo-fan'),
      'demo-cold': { temperature: round(this.#coldCel, 2), humidity: round(86 + 2 * wave(tsMs, 5)), battery: 92 },
      'demo-door': { contact: !this.#isDoorOpen(tsMs), battery: 12 },
      'demo-cooler': plug('demo-cooler'),
      'demo-freezer': { temperature: round(-19 + 0.8 * wave(tsMs, 5) + 0.4 * wave(tsMs, 31)), battery: 78 },
      'demo-meter': { power: round(this.#totalW(tsMs), 0), energy: round(this.#meterKwh, 3) },
      'demo-floor': { water_leak: false, battery: 95 },
      'demo-pump': plug('demo-pump'),
    };
  }

  /**
   * Runs the model up to `toMs`, and yields readings every 15 minutes. In the last eight days it also yields whenever a plug or the door
   * changes state. Before those days it yields only the cold room and the meter, whose monthly report and cost need a longer history.
   */
  *history(fromMs: number, toMs: number): Generator<[tsMs: number, readings: Partial<DemoReadings>]> {
    let before = '';
    for (let minutes = 15 * Math.ceil((toMs - fromMs) / MINUTE_MS / 15); minutes >= 0; minutes -= STEP_MINUTES) {
      const tsMs = toMs - minutes * MINUTE_MS;
      this.step(tsMs, STEP_MINUTES * MINUTE_MS);
      this.#switchPlugs(tsMs, DEMO_PLUGS);
      const isRecent = minutes <= RECENT_MINUTES;
      const states = isRecent ? `${DEMO_PLUGS.map((name) => this.plugs[name].isOn)} ${this.#isDoorOpen(tsMs)}` : '';
      if (minutes % 15 !== 0 && states === before) continue;
      before = states;
      const all = this.read(tsMs);
      yield [tsMs, isRecent ? all : { 'demo-cold': all['demo-cold'], 'demo-meter': all['demo-meter'] }];
    }
    // End the history with the pump off, since no automation would stop a watering that it did not start.
    this.plugs['demo-pump'].isOn = false;
  }

  /** Turns the named smart plugs on or off by temperature or time of day, as the farm's owner would. */
  #switchPlugs(tsMs: number, names: readonly DemoDevice[]): void {
    const { 'demo-cooler': cooler, 'demo-lamp': lamp, 'demo-fan': fan, 'demo-pump': pump } = this.plugs;
    const hour = this.#hour(tsMs);
    if (names.includes('demo-cooler'))
      cooler.isOn = this.#coldCel > (cooler.isOn ? THERMOSTAT.offBelowCel : THERMOSTAT.onAboveCel);
    if (names.includes('demo-lamp')) lamp.isOn = Math.abs(hour - 19) < 2 + wave(tsMs - hour * HOUR_MS, 110);
    if (names.includes('demo-fan')) fan.isOn = this.#airCel(tsMs) > (fan.isOn ? 26 : 30);
    if (names.includes('demo-pump')) pump.isOn = hour >= 6 && hour < 6.5;
  }

  /** The door opens for loading at 08:00 and 16:00, and is left open one afternoon in eight. */
  #isDoorOpen(tsMs: number): boolean {
    if (this.#absent.includes('demo-door')) return false;
    const hours = (tsMs + this.#utcOffsetMs) / HOUR_MS;
    return (hours - 8) % 24 < 0.1 || (hours - 16) % 24 < 0.1 || (hours - 16) % (8 * 24) < 2;
  }

  #sun(tsMs: number): number {
    const height = diurnal({ mean: 0, amplitude: 1, peakHour: 13 }, this.#hour(tsMs));
    return Math.max(0, height) * (0.75 + 0.25 * wave(tsMs, 53));
  }

  #airCel(tsMs: number): number {
    return this.#outsideCel(tsMs) + 3 + 13 * this.#sun(tsMs) + 0.3 * wave(tsMs, 0.7) - this.#ventedCel;
  }

  /** The farm's power: the plugs, plus the freezer and other loads without a plug. */
  #totalW(tsMs: number): number {
    return DEMO_PLUGS.reduce((sum, name) => sum + this.#powerW(name, tsMs), 340 + 120 * wave(tsMs, 77));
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

export function historyLines(site: string, history: Iterable<[number, Partial<DemoReadings>]>): string {
  const lines = [...history].flatMap(([tsMs, readings]) =>
    Object.entries(readings).map(([device, values]) => historyLine(site, device, tsMs, values)),
  );
  return lines.join('');
}

/** Smooth and irregular, from -1 to 1. It depends only on the time, so it also continues across a restart. */
function wave(tsMs: number, periodH: number): number {
  const angle = (2 * Math.PI * tsMs) / (periodH * HOUR_MS);
  return 0.65 * Math.sin(angle) + 0.35 * Math.sin(angle * Math.E);
}

function round(value: number, decimals = 1): number {
  return Number(value.toFixed(decimals));
}

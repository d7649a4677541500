import { describe, expect, it } from 'vitest';
import { DEMO_DEVICES, DEMO_PLUGS, type DemoDevice, DemoFarm, historyLines } from '../../device-sim/demo/index.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

describe.each([Date.UTC(2026, 5, 14, 9, 30), Date.UTC(2027, 0, 1, 4, 11)])("the demo's farm at %i", (nowMs) => {
  const model = new DemoFarm(2 * HOUR_MS);
  const history = [...model.history(nowMs - 62 * DAY_MS, nowMs)];
  const seriesOf = (device: DemoDevice, metric: string) =>
    history.flatMap(([tsMs, readings]) => (readings[device] ? { tsMs, value: Number(readings[device][metric]) } : []));
  const resumed = (): DemoFarm => {
    const [farm, last] = [new DemoFarm(2 * HOUR_MS), model.read(nowMs)];
    farm.resume((device, metric) => last[device][metric]);
    return farm;
  };

  it('holds the cold room near 3 to 5 °C, but for a warm spell every eight days', () => {
    const all = seriesOf('demo-cold', 'temperature');
    expect(all[0]?.tsMs).toBe(nowMs - 62 * DAY_MS);
    expect(Math.min(...all.map(({ value }) => value))).toBeCloseTo(3, 0);
    expect(all.filter(({ value }) => value > 5.5).length / all.length).toBeLessThan(0.05);
    const warm = all.filter(({ tsMs, value }) => value > 8 && tsMs > nowMs - 56 * DAY_MS);
    expect(new Set(warm.map(({ tsMs }) => Math.floor(tsMs / DAY_MS))).size).toBe(7);
  });

  it.each([...DEMO_PLUGS, 'demo-meter'] as const)('counts the energy of the power that %s reports', (device) => {
    const [power, energy] = [seriesOf(device, 'power'), seriesOf(device, 'energy')];
    const expectedKwh = power.reduce(
      (sum, { tsMs, value }, at) => sum + (value * ((power[at + 1]?.tsMs ?? tsMs) - tsMs)) / 3.6e9,
      0,
    );
    expect(Math.abs((energy.at(-1)!.value - energy[0]!.value) / expectedKwh - 1)).toBeLessThan(0.02);
  });

  it('ends at the present, where the live readings continue, also after a restart', () => {
    const [tsMs, last] = history.at(-1)!;
    expect(tsMs).toBe(nowMs);
    expect(model.read(nowMs)['demo-air']).toEqual(last['demo-air']);
    const live = resumed().read(nowMs);
    for (const device of ['demo-cold', 'demo-bed', 'demo-cooler'] as const) expect(live[device]).toEqual(last[device]);
    expect(live['demo-meter']['energy']).toBe(last['demo-meter']?.['energy']);
    expect(live['demo-pump']['relay']).toBe(0);
  });

  it('cools the greenhouse with the fan, and wets the bed with the pump', () => {
    const [off, on] = [false, true].map((isOn) => {
      const farm = resumed();
      for (const plug of DEMO_PLUGS) farm.plugs[plug].isOn = isOn;
      for (let minutes = 1; minutes <= 30; minutes++) farm.step(nowMs + minutes * 60_000, 60_000);
      return farm.read(nowMs + HOUR_MS / 2);
    });
    expect(on!['demo-air']['temperature']).toBeLessThan(Number(off!['demo-air']['temperature']) - 2);
    expect(on!['demo-bed']['soil_moisture']).toBeGreaterThan(Number(off!['demo-bed']['soil_moisture']) + 2);
  });

  it('keeps the bed moist and the cold room cold on a site of 0.3.0, which has no pump or door', () => {
    const farm = new DemoFarm(0);
    farm.resume(() => undefined);
    const seen = Array.from({ length: 9 * 480 }, (_, step) => {
      farm.step(nowMs + step * 180_000, 180_000);
      const { 'demo-cold': cold, 'demo-bed': bed } = farm.read(nowMs + step * 180_000);
      farm.plugs['demo-cooler'].isOn = Number(cold['temperature']) > 4;
      return { coldCel: Number(cold['temperature']), soilPercent: Number(bed['soil_moisture']) };
    });
    expect(seen.find(({ coldCel, soilPercent }) => coldCel > 5 || soilPercent < 30)).toBeUndefined();
  });

  it('writes numbers and the mark of simulated history, and no field that delivery accounting counts', () => {
    const lines = historyLines('home', history.slice(-1)).trimEnd().split('\n');
    expect(lines).toHaveLength(Object.keys(DEMO_DEVICES).length);
    for (const line of lines)
      expect(line).toMatch(
        /^reading,device=demo-\w+,site=home (?!.*\b(seq|tq)=)(\w+=-?[\d.]+,)+boot="simulated" \d{19}$/,
      );
  });
});

import { describe, expect, it } from 'vitest';
import { Greenhouse, historyLines } from '../../device-sim/demo/index.ts';

const NOW_MS = Date.UTC(2026, 5, 14, 9, 30);
const DAY_MS = 86_400_000;

describe("the demo's greenhouse", () => {
  const model = new Greenhouse(2 * 3_600_000);
  const history = [...model.history(NOW_MS - 3 * DAY_MS, NOW_MS)];

  it('holds the cold room between 3 and 5 °C, and counts the energy of the power that it reports', () => {
    const temperatures = history.map(([, readings]) => readings['demo-cold']['temperature'] as number);
    expect(Math.min(...temperatures)).toBeCloseTo(3, 0);
    expect(Math.max(...temperatures)).toBeCloseTo(5, 0);
    let expectedKwh = 412;
    for (const [index, [tsMs, readings]] of history.entries())
      expectedKwh +=
        ((readings['demo-cooler']['power'] as number) * ((history[index + 1]?.[0] ?? tsMs) - tsMs)) / 3.6e9;
    expect(expectedKwh).toBeGreaterThan(425);
    expect(Math.abs(model.plugs['demo-cooler'].energyKwh - expectedKwh)).toBeLessThan(0.3);
  });

  it('ends at the present, where the live readings continue', () => {
    const [tsMs, last] = history.at(-1) as (typeof history)[number];
    expect(tsMs).toBe(NOW_MS);
    model.step(NOW_MS + 5_000, 5_000);
    const live = model.read(NOW_MS + 5_000);
    for (const device of ['demo-air', 'demo-cold', 'demo-freezer'] as const)
      expect(Math.abs((live[device]['temperature'] as number) - (last[device]['temperature'] as number))).toBeLessThan(
        0.11,
      );
  });

  it('writes no field that delivery accounting counts', () => {
    const lines = historyLines('home', history.slice(-1)).split('\n');
    expect(lines).toHaveLength(6);
    for (const line of lines) expect(line).toMatch(/^reading,device=demo-\w+,site=home (?!.*\b(seq|tq)=)\S+ \d{13}$/);
  });
});

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../../core/base/time/index.ts';
import { Site } from './site.ts';

let site: Site;
beforeEach(async () => {
  site = await Site.start();
  site.store.stop();
});
afterEach(async () => {
  await site.stop();
  expect(site.errors).toEqual([]);
});

async function report(values: Record<string, number | null>, device = 'a', how = {}) {
  for (let count = 0; count < 3; count++) {
    site.send(device, values, how);
    await site.pass(30_000, 2_000);
  }
}
const alarms = () => site.sent.filter(({ isMissing }) => !isMissing).map(({ state }) => state);
const faults = () => site.sent.filter(({ isMissing }) => isMissing).map(({ summary }) => summary);
const FAILED = expect.stringContaining('probe has probably failed');

describe('an error value', () => {
  it.each([
    ...[-327.68, -999, -273.15, -300, -45].map((code) => ['temperature', '> 8', 12, code, 4] as const),
    ...[85, 888.8, 327.67, 125].map((code) => ['temperature', '< 2', -1, code, 6] as const),
    ['temp_f', '< 35', 30, 185, 85],
    ['ds18b20', '< 2', -1, 85, 6],
    ['humidity', '< 30', 20, 255, 85],
  ] as const)('does not end %s %s when %d becomes %d, also after a failover', async (field, limit, bad, code, good) => {
    await site.add({ when: `${field} ${limit}` });
    await report({ [field]: bad });
    await report({ [field]: code });
    await site.kill('gateway-1');
    await report({ [field]: code });
    expect([alarms(), faults()]).toEqual([['firing'], [FAILED]]);
    await report({ [field]: good });
    expect([alarms(), faults()]).toEqual([
      ['firing', 'resolved'],
      [FAILED, expect.stringContaining('measured again')],
    ]);
  });

  describe.each([85, 125, null])('such as %s', (code) => {
    it.each([
      { when: 'any temperature < 2' },
      { when: 'temperature < 2', until: 'temperature > 5' },
      { when: 'temperature < 2 or humidity > 90' },
      { when: 'temperature < 2 and humidity > 40' },
      { when: 'not (temperature > 2)' },
      { when: 'temperature@a < 2 and power > 1', device: 'b' },
    ])('does not end %j', async (rule) => {
      await site.add(rule);
      const both = async (temperature: number | null) => {
        await report({ temperature, humidity: 50 });
        await report({ power: 5 }, 'b');
      };
      await both(-1);
      await both(code);
      await site.kill('gateway-1');
      await both(code);
      expect(alarms()).toEqual(['firing']);
      await both(9);
      expect(alarms()).toEqual(['firing', 'resolved']);
    });
  });

  it.each([85, 125])('does not end an alarm if %d is the first reading after a failover', async (temperature) => {
    await site.add({ when: 'temperature < 2' });
    await report({ temperature: -1 });
    await site.kill('gateway-1');
    await report({ temperature });
    expect(alarms()).toEqual(['firing']);
  });

  it('does not end an alarm by arriving late', async () => {
    await site.add({ when: 'temperature < 2' });
    await report({ temperature: -1 });
    await site.pass(100_000, 2_000);
    await report({ temperature: 85 }, 'a', { ageMs: 90_000 });
    expect([alarms(), faults()]).toEqual([['firing'], [FAILED]]);
  });

  it.each([85, 888.8])('still starts an alarm at %d', async (temperature) => {
    await site.add({ when: 'temperature > 80' });
    await report({ temperature: 20 });
    await report({ temperature });
    expect(alarms()).toEqual(['firing']);
  });

  it.each([
    [79, 85],
    [820, 888.8],
  ])('is a measurement if %d leads to %d', async (before, temperature) => {
    await site.add({ when: `temperature < ${before + 1}` });
    await report({ temperature: before });
    await report({ temperature });
    expect([alarms(), faults()]).toEqual([['firing', 'resolved'], []]);
  });
});

it('reports a temperature that stays the same for 14 days, across a failover, and still watches it', async () => {
  await site.add({ when: 'temperature > 8' });
  for (let ms = 0; ms < 14 * DAY_MS; ms += HOUR_MS) {
    if (ms === 7 * DAY_MS) await site.kill('gateway-1');
    site.send('a', { temperature: 4.2 });
    await site.pass(HOUR_MS, HOUR_MS / 4);
  }
  expect(faults()).toEqual([expect.stringContaining('may be stuck')]);
  await report({ temperature: 12 });
  expect([alarms(), faults().at(-1)]).toEqual([['firing'], expect.stringContaining('changing again')]);
});

import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { PRICES } from '../../../../core/operations/prices.ts';
import { SETTINGS } from '../../../../core/operations/settings.ts';
import { type Farm, WIDTHS } from '../../support/farm.ts';
import { choose } from '../../support/menus.ts';
import { logIn } from '../../support/session.ts';

const HOUR_MS = 3_600_000;

export default (farm: Farm): void => {
  const removePrices = async () => {
    for (const { quantity, device, metric, from } of (await farm.call(PRICES.list)).prices)
      await farm.call(PRICES.remove, { body: { quantity, device, metric, from } });
  };
  const run = (line: string) => farm.run(...line.split(' '));

  describe('costs', () => {
    it.each(WIDTHS)("sets a price and reads this month's cost at %i px", async (width) => {
      onTestFinished(removePrices);
      const page = await farm.open('/settings', { width });
      const field = (label: string) => page.getByRole('dialog').getByLabel(label, { exact: true });
      const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
      await press('Add a price');
      if (width > 800) await field('For').selectOption({ label: 'Main meter: Energy' });
      await field('Price').fill('0,30');
      await press('Add a rate by time, day or season');
      // Sets a price of 0 for a period that includes the current time, so that the total cost does not grow during the test.
      await field('Rate 1').fill('0');
      await field('Starts').fill('10:30');
      await field('Ends').fill('00:30');
      await press('Save');
      await expect.poll(() => field('Currency').getAttribute('aria-invalid')).toBe('true');
      if (width < 800) await farm.check(page, 'price-form');
      await field('Currency').fill('eur');
      await press('Save');
      await page.getByText('0.3 EUR per kWh; 0 from 10:30 to 00:30').waitFor();
      if (width < 800) await farm.check(page, 'prices');

      const [from, to] = [farm.calendar.thisMonthMs, Date.now()].map((ms) => new Date(ms).toISOString());
      const chart = await farm.open(`/explore?device=meter&metric=energy&from=${from}&to=${to}`, { width });
      const days = 1 + (farm.calendar.todayMs - farm.calendar.thisMonthMs) / (24 * HOUR_MS);
      await chart.getByText(`Cost of this period: €${3 * days}.00`).waitFor();
      await chart.getByText(width > 800 ? "at the meter's own price" : 'at the electricity price').waitFor();
      if (width < 800) await farm.check(chart, 'cost');
      await page.getByRole('table', { name: 'Prices' }).getByRole('button', { name: 'Remove' }).click();
      await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).click();
      await page.getByText('With a price').waitFor();
    });

    it("keeps a whole tariff through the form, and has its cost in a download and the meter's record", async () => {
      onTestFinished(removePrices);
      const page = await farm.open('/settings', { width: WIDTHS[0] });
      const field = (label: string) => page.getByRole('dialog').getByLabel(label, { exact: true });
      const press = (name: string, on = page) => on.getByRole('button', { name, exact: true }).click();
      await press('Add a price');
      await press('Add a rate by time, day or season');
      await page.getByText('Market price, standing charge and export').click();
      await field('Market price').selectOption('cold-room:temperature');
      await field('Sun').uncheck();
      const typed = {
        Price: '0.3',
        Currency: 'EUR',
        From: '2020-01-01',
        'Rate 1': '0.1',
        Starts: '22:00',
        Ends: '06:00',
        'Standing charge': '12,5',
        'Multiplied by': '1.19',
      };
      for (const [label, text] of Object.entries(typed)) await field(label).fill(text);
      const chosen = {
        'Season from': '11-01',
        'Times are in': 'winter',
        'Last day': '03-31',
        Each: 'month',
        'Given in': 'cents/kWh',
        'Changes every': '60',
        'Main meter': 'meter:energy',
      };
      for (const [label, value] of Object.entries(chosen)) await field(label).selectOption(value);
      await field('Export credit').fill('0.08');
      await press('Save');
      await page.getByText('A credit needs an export meter').waitFor();
      await farm.check(page, 'tariff-form');
      await field('Export credit').fill('');
      await press('Save');
      const prices = page.getByRole('table', { name: 'Prices' });
      await prices.getByText('1.19 × Cold room: Temperature (cents per kWh, every 60 minutes)').waitFor();
      await prices.getByRole('button', { name: 'Change' }).click();
      await field('Market price').selectOption('');
      await press('Save');
      await prices
        .getByText(
          'per kWh; 0.1 from 22:00 to 06:00 on Mon to Fri, Sat, 1 Nov to 31 Mar; rates stay on winter time; billed at Main meter: Energy; standing charge 12.5 a month',
        )
        .waitFor();

      const meter = await farm.open('/devices/meter', { width: WIDTHS[0] });
      await meter.getByText('Cost of these 14 days').waitFor();
      const [download] = await Promise.all([
        meter.waitForEvent('download'),
        choose(meter, 'Actions for Energy', 'Download with costs'),
      ]);
      expect(readFileSync(await download.path(), 'utf8')).toMatch(/consumption.*cost.*,24,kWh,.*\d,EUR,electricity/s);
      await choose(meter, 'Options', 'Monthly record');
      await press('Open record', meter);
      await meter.getByText(/Consumption \(kWh\): \d+\. Standing charge: €12\.50\. Total cost: €/).waitFor();
      await farm.check(meter, 'meter-record');
    });

    it.each([
      [WIDTHS[0], 'metric', '8', '0.1'],
      [WIDTHS[1], 'us', '46.4', '0.2'],
    ] as const)('totals the hours above a limit at %i px in %s units', async (width, units, limit, degreeDays) => {
      await farm.call(SETTINGS.set, { body: { units } });
      onTestFinished(async () => void (await farm.call(SETTINGS.set, { body: { units: null } })));
      const [from, to] = [farm.calendar.lastMonthMs, farm.calendar.thisMonthMs].map((ms) => new Date(ms).toISOString());
      const page = await farm.open(`/explore?device=cold-room&metric=temperature&from=${from}&to=${to}`, { width });
      await page.getByText('Hours above or below a limit').click();
      await page.getByLabel('Limit', { exact: true }).fill(limit);
      await page.getByLabel('Per', { exact: true }).selectOption('month');
      await page.getByRole('button', { name: 'Calculate' }).click();
      const cells = page.getByRole('table', { name: 'Totals' }).locator('tbody tr').first().locator('td');
      // 6.8 is the hours without readings: the seven-hour gap, less the ten minutes that the reading before it covers.
      await expect.poll(() => cells.allTextContents()).toEqual(['Cold room, total', '2.0', degreeDays, '6.8']);
      if (units === 'metric') await farm.check(page, 'totals');
    });

    it('keeps a price through a rename, and hides it from a scoped user', async () => {
      onTestFinished(removePrices);
      await farm.write(
        'kiln',
        [0, 1, 2].map((at) => [farm.calendar.lastMonthMs + at * HOUR_MS, { energy: 50 + at }]),
      );
      expect(await run('price set kiln:energy 2 --currency USD --from 2020-01-01 --rate 23:00-0:30=1')).toMatchObject({
        code: 0,
      });
      const body = { device: 'kiln', metric: 'energy', from: '2020-01-01', amount: 1, currency: 'USD' };
      const rates = ['22:00', '05:00'].map((from) => ({ from, to: '06:00', amount: 1 }));
      for (const [wrong, text] of [
        [{ per: 'L' }, 'per kWh'],
        [{ metric: 'enrgy' }, 'no counter'],
        [{ from: '2026-02-30' }, 'date'],
        [{ rates }, 'overlap'],
        [{ spot: { device: 'kiln', metric: 'price', minutes: 60 } }, 'no metric'],
        [{ credit: { amount: 1, meter: { device: 'kiln', metric: 'energy' } } }, 'only export'],
      ] as const)
        await expect(farm.call(PRICES.set, { body: { ...body, ...wrong } })).rejects.toThrow(text);
      expect(await run('device rename kiln oven --yes')).toMatchObject({ code: 0 });
      onTestFinished(async () => void (await run('data delete --device oven --yes')));
      expect((await run('data consumption --device oven --every 1mo --cost')).stdout).toMatch(/Total +2 +\$3\.50/);

      await farm.call(PRICES.set, {
        body: { ...body, device: 'meter', spot: { device: 'oven', metric: 'energy', minutes: 60 } },
      });
      const user = JSON.parse((await run('user add barn-reader --role reader --location Barn --json')).stdout);
      onTestFinished(async () => void (await run('user remove barn-reader --yes')));
      const scoped = await logIn(farm.mesh, user);
      expect((await scoped.send('GET', '/api/gateway/prices')).body).toMatchObject({
        prices: [{ device: 'meter', spot: { device: 'hidden' } }],
      });
      expect((await scoped.send('POST', '/api/gateway/prices', body)).status).toBe(403);
    });

    it('refuses one limit for two units', async () => {
      const refused = await run('data export --device gh-air --metric * --every 1d --above 30');
      expect(refused).toMatchObject({ code: 2, stderr: expect.stringContaining('% and °C') });
    });
  });
};

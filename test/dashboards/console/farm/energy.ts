import { describe, expect, it, onTestFinished } from 'vitest';
import { METERS } from '../../../../core/operations/energy.ts';
import type { Farm } from '../../support/farm.ts';
import { logIn } from '../../support/session.ts';

const HOUR_MS = 3_600_000;

export default (farm: Farm): void => {
  const run = (line: string) => farm.run(...line.split(' '));
  const must = async (line: string) => expect(await run(line), line).toMatchObject({ code: 0 });
  const { lastMonthMs, thisMonthMs } = farm.calendar;
  const days = (thisMonthMs - lastMonthMs) / (24 * HOUR_MS);
  /** Adds meters that count the given kWh a day until this month. The cleanup after the test also deletes the devices in `renamed`. */
  const addMeters = async (daily: Record<string, number>, ...renamed: string[]) => {
    onTestFinished(async () => {
      for (const { device, metric } of (await farm.call(METERS.list)).meters)
        await farm.call(METERS.remove, { body: { device, metric } });
      for (const device of [...Object.keys(daily), ...renamed]) await run(`data delete --device ${device} --yes`);
    });
    for (const [device, amount] of Object.entries(daily))
      await farm.write(
        device,
        Array.from({ length: days * 24 + 1 }, (_, at) => [
          lastMonthMs + at * HOUR_MS,
          { energy: 90 + (at * amount) / 24 },
        ]),
      );
  };

  describe('the Energy page', () => {
    it("takes a role, and shows a month's balance and bill on a phone", async () => {
      await addMeters({ roof: 12, out: 6, dairy: 18, chiller: 12 });
      await expect.poll(() => run('jobs run consumption --wait')).toMatchObject({ code: 0 });
      const page = await farm.open('/energy', { width: 360 });
      const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
      const textOf = (name: string) =>
        expect.poll(() => page.getByRole('list', { name }).textContent(), { timeout: 60_000 });
      await page.getByText('No meter has a role yet.').waitFor();
      await page.locator('[data-key="meter:energy"]').getByRole('button', { name: 'Assign' }).click();
      await page.getByText('Its name and unit suggest: From the grid.').waitFor();
      await press('Save');
      await page.getByText('Choose a role.').waitFor();
      await page.getByRole('dialog').getByLabel('Role').selectOption('grid');
      await farm.check(page, 'energy-role');
      await press('Save');
      await textOf('Totals').toContain('Costunknowna price is missing');
      await press('Day');
      await textOf('Totals').toMatch(/^Used1\d[\d.]* kWh[^:]*: 1\d[\d.]* kWh \(now 0%\)/);

      for (const line of [
        'roof:energy solar',
        'out:energy export',
        'dairy:energy consumer',
        'chiller:energy consumer --parent dairy:energy',
      ])
        await must(`meter set ${line}`);
      await must('price set electricity 0.25 --currency EUR --from 2020-01-01 --standing 2/day --credit 0.5');
      onTestFinished(() => must('price remove electricity --from 2020-01-01'));
      await press('Month');
      await page.getByText('up to the same time').waitFor({ state: 'hidden' });
      await press('Earlier');
      await textOf('Totals').toMatch(
        new RegExp(`Used${30 * days} kWh.*Cost€${5 * days}.00with €${2 * days}.00 standing.*€${3 * days}.00 export`),
      );
      await textOf('Largest consumers').toMatch(
        new RegExp(`dairy.*${18 * days} .*chiller.*Rest of dairy.*${6 * days} .*rest${12 * days} `),
      );
      const bars = page.locator('.bars li');
      const onScreen = await bars.evaluateAll(
        (all) =>
          all.map((bar) => bar.getBoundingClientRect()).filter(({ left, right }) => left >= 0 && right <= 360).length,
      );
      expect(onScreen).toBe(days);
      await bars.nth(9).click();
      await page.keyboard.press('ArrowRight');
      await page.getByText('11: From the grid 24 kWh · Solar 12 kWh · Exported 6 kWh').waitFor();
      await farm.check(page, 'energy');
      expect(await page.locator('.bar-axis span').allTextContents()).toEqual(['kWh', '40', '20', '0']);
      await press('Custom');
      const month = (await page.getByLabel('First day').inputValue()).slice(0, 7);
      await page.getByLabel('First day').fill(`${month}-05`);
      await page.getByLabel('Last day').fill(`${month}-14`);
      const bill = /240 kWh at €0.25.*10 days at €2.00 a day.*Credit for out.*60 kWh at €0.50/s;
      await textOf('Bill').toMatch(bill);
      await farm.check(page, 'energy-custom');
      const { stdout } = await run(`energy --from ${month}-05 --to ${month}-15`);
      for (const text of [`through ${month}-14`, /Used +300 kWh/, bill, /Total +€50.00/]) expect(stdout).toMatch(text);
      expect(stdout).toContain(`${month}-15 is not included`);
      expect((await run(`energy --from ${month}-05 --through ${month}-14`)).stdout).toMatch(/-14, 10 days.*€50.00/s);
      for (const flags of ['--to 2020-01-01', '--from 2000-01-01', '--from 2020-01-02 --to 2020-01-01'])
        expect(await run(`energy ${flags}`)).toMatchObject({ code: 2 });
      await must('meter set chiller:energy consumer');
      await must('meter set dairy:energy consumer --parent chiller:energy');
      await press('Day');
      await textOf('Largest consumers').toContain('The submeters count 6 kWh more');

      const [from, to] = [lastMonthMs, thisMonthMs].map((ms) => new Date(ms).toISOString());
      const chart = await farm.open(`/explore?device=meter&metric=energy&from=${from}&to=${to}`, { width: 360 });
      await chart.getByText(`Cost of this period: €${8 * days}.00`).waitFor();
      expect(
        await chart.locator('.bars').evaluate((list) => [list.children.length, list.scrollWidth - list.clientWidth]),
      ).toEqual([days, 0]);
      await farm.check(chart, 'meter-month');
      await chart.goto(chart.url().replace('device=meter', 'device=roof'));
      await chart.getByText('No cost, as this period has no price.').waitFor();
    });

    it("draws each role's bars within their day [full]", async () => {
      const roles = { roof: 'solar', out: 'export', fill: 'charge', drain: 'discharge' };
      await addMeters({ roof: 12, out: 6, fill: 6, drain: 6 });
      for (const [device, role] of Object.entries(roles)) await must(`meter set ${device}:energy ${role}`);
      const date = new Date(lastMonthMs + 48 * HOUR_MS).toISOString().slice(0, 10);
      const page = await farm.open(`/energy?date=${date}`, { width: 360 });
      await page.getByText('From the battery 6 kWh').waitFor({ timeout: 60_000 });
      const overflows = await page
        .locator('.bars li > div')
        .evaluateAll((all) => all.map((bar) => bar.scrollWidth - bar.clientWidth));
      expect(overflows).toEqual(Array(days).fill(0));
      await farm.check(page, 'energy-battery');
    });

    it('shows water and gas in their own units [full]', async () => {
      const totalsAt = (hour: number) => ({ well: 90 + 100 * hour, drip: 90 + 25 * hour, boiler: 90 + hour / 4 });
      await addMeters({}, 'shed');
      await farm.write(
        'shed',
        Array.from({ length: days * 24 + 1 }, (_, at) => [lastMonthMs + at * HOUR_MS, totalsAt(at)]),
      );
      await farm.report('shed', totalsAt(days * 24));
      onTestFinished(() => must('device remove shed --yes'));
      for (const [metric, unit, role] of [
        ['well', 'L', 'water'],
        ['drip', 'L', 'water --parent shed:well'],
        ['boiler', 'm³', 'gas'],
      ]) {
        await expect
          .poll(() => run(`metric set shed ${metric} --unit ${unit} --kind total`), { timeout: 60_000 })
          .toMatchObject({ code: 0 });
        onTestFinished(() => must(`metric clear shed ${metric}`));
        await must(`meter set shed:${metric} ${role}`);
      }
      await must('price set gas 1.5 --currency EUR --from 2020-01-01 --standing 1/day');
      onTestFinished(() => must('price remove gas --from 2020-01-01'));
      const date = new Date(lastMonthMs + 48 * HOUR_MS).toISOString().slice(0, 10);
      const page = await farm.open(`/energy?date=${date}`, { width: 360 });
      await expect
        .poll(() => page.locator('.energy').allTextContents(), { timeout: 60_000 })
        .toEqual([
          expect.stringMatching(`${(24 * days) / 10} m³.*Costunknown.*Rest of shed: Well.*${(18 * days) / 10} m³`),
          expect.stringMatching(`${6 * days} m³.*Cost€${10 * days}.00`),
        ]);
      await farm.check(page, 'energy-water-gas');
    });

    it('lists the meters of plain JSON, and asks for a unit with the role [full]', async () => {
      await addMeters({}, 'cellar');
      await farm.report('cellar', { energy_import_t1: 900, water: 50, gas: 70, power: 400, tariff: 1 });
      onTestFinished(() => must('device remove cellar --yes'));
      const page = await farm.open('/energy', { width: 360 });
      const [row, dialog] = [page.locator('[data-key="cellar:water"]'), page.getByRole('dialog')];
      await row.getByRole('button', { name: 'Assign' }).click();
      expect(await page.locator('[data-key^="cellar:"]').count()).toBe(4);
      await dialog.getByLabel('Role').selectOption('water');
      await dialog.getByRole('button', { name: 'Save' }).click();
      await dialog.getByText('Choose the unit').waitFor();
      await dialog.getByLabel(/^Unit/).selectOption('m³');
      await farm.check(page, 'energy-unit');
      await dialog.getByRole('button', { name: 'Save' }).click();
      await dialog.waitFor({ state: 'hidden' });
      expect((await run('meter list')).stdout).toMatch(/cellar:water +water/);
      expect((await run('metric list cellar')).stdout).toMatch(/water.*m³/);

      expect((await run('meter set cellar:water water --retired 14.5.26')).stderr).toContain('must be a date');
      await page.locator('[data-key="cellar:power"]').getByRole('button', { name: 'Assign' }).click();
      await dialog.getByLabel('Role').selectOption('consumer');
      await dialog.getByLabel('Taken out on').fill('2026-05-14');
      await farm.check(page, 'energy-retired');
      await dialog.getByRole('button', { name: 'Save' }).click();
      await page.getByText('taken out on 2026-05-14').waitFor();
    });

    it('refuses a cycle, follows a rename, and hides meters from a scoped user [full]', async () => {
      await addMeters({ yard: 48 }, 'court');
      await must('meter set yard:energy consumer');
      await must('meter set meter:energy consumer --parent yard:energy');
      for (const [line, text] of [
        ['yard:energy consumer --parent meter:energy', 'behind itself'],
        ['meter:energy grid --parent yard:energy', 'same role'],
        ['meter:power water', 'has W'],
      ] as const)
        expect(await run(`meter set ${line}`)).toMatchObject({ code: 2, stderr: expect.stringContaining(text) });
      await must('device rename yard court --yes');
      expect((await run('meter list')).stdout).toMatch(/court:energy +consumer\s+meter:energy +consumer +court:energy/);

      const user = JSON.parse((await run('user add tenant --role staff --location Barn --json')).stdout);
      onTestFinished(() => must('user remove tenant --yes'));
      const scoped = await logIn(farm.mesh, user);
      const { body } = await scoped.send('GET', '/api/gateway/energy');
      expect(body).toMatchObject({ current: { sections: [{ lines: [{ kind: 'metered' }, { device: 'meter' }] }] } });
      expect(JSON.stringify([body, await scoped.send('GET', '/api/gateway/meters')])).not.toContain('court');
      expect(
        (await scoped.send('POST', '/api/gateway/meters/remove', { device: 'meter', metric: 'energy' })).status,
      ).toBe(403);
    });
  });
};

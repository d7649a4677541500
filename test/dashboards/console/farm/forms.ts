import type { Page } from 'playwright-core';
import { afterEach, describe, expect, it } from 'vitest';
import { AUTOMATIONS } from '../../../../core/operations/automations.ts';
import { type Farm, SWEPT_WIDTHS, WIDTHS } from '../../support/farm.ts';

const POLL = { timeout: 60_000 };

function controlsOf(page: Page) {
  const field = (label: string) => page.getByRole('dialog').getByLabel(label, { exact: true });
  return {
    field,
    pick: (name: string, label: string) => field(name).selectOption({ label }),
    press: (name: string) => page.getByRole('button', { name, exact: true }).click(),
    see: (text: string | RegExp) => page.getByText(text).first().waitFor(),
    async errorAt(label: string) {
      const id = await field(label).and(page.locator('[aria-invalid=true]:focus')).getAttribute('aria-describedby');
      return page.locator(`[id="${id}"]`).textContent();
    },
  };
}

export default (farm: Farm): void => {
  describe('automation forms', () => {
    const rules = async () => (await farm.call(AUTOMATIONS.view)).automations;
    const turned = (plug: 'fan' | 'valve', state: string) =>
      expect.poll(() => farm[plug].toggles.at(-1), POLL).toBe(state);
    afterEach(async () => {
      for (const params of await rules()) await farm.call(AUTOMATIONS.remove, { params });
    });

    it('water twice a day by the advice of the form and of the command [full]', async () => {
      const add = (line: string) => farm.run(...`automation add ${line} --switch valve`.split(' '));
      const twice = [
        { cron: '0 6 * * *', durationMs: 600_000, moreRuns: [{ cron: '30 18 * * *', durationMs: 300_000 }] },
      ];
      await add('water --at 06:00 --duration 10m');
      const { stderr } = await add('evening --at 18:30 --duration 5m');
      const { stdout } = await add(`water --replace ${/--at .*5m/s.exec(stderr)?.[0].replace(/\s+/g, ' ')}`);
      expect(stdout).toContain('for 10m from 06:00 and for 5m from 18:30');
      expect(await rules()).toMatchObject(twice);

      const page = await farm.open('/automations', { width: WIDTHS[0] });
      const { field, pick, press, see, errorAt } = controlsOf(page);
      for (const name of ['Edit water', 'Remove time 2', 'Save']) await press(name);
      await page.locator('td', { hasText: '18:30' }).waitFor({ state: 'detached' });
      for (const name of ['New automation', 'Schedule']) await press(name);
      await pick('Turn on', 'Water valve');
      await field('For').fill('5 min');
      await press('Create automation');
      expect(await errorAt('Turn on')).toMatch(/Water valve\. Edit that one, and add a time\.$/);
      for (const name of ['Cancel', 'Edit water', 'Add a time', 'Save']) await press(name);
      expect(await errorAt('And at')).toContain('Enter a time');
      await field('And at').fill('18:30');
      await field('For').last().fill('5 min');
      await see(/18:30–18:35.*06:00–06:10/);
      await farm.check(page, 'twice-a-day');
      await press('Save');
      await page.locator('td', { hasText: 'and at 18:30 for 5 min' }).waitFor();
      expect(await rules()).toMatchObject(twice);
    });

    it.each(SWEPT_WIDTHS)('run a fan at 30 and 27 °C at %i px', async (width) => {
      const page = await farm.open('/automations', { width });
      const { field, pick, press, see, errorAt } = controlsOf(page);
      await press('New automation');
      await pick('Turn on', 'Fan 1');
      await pick('When', 'Greenhouse air');
      await see('Now 24.0 °C');
      await field('On above (°C)').fill('30');
      await field('Off below (°C)').fill('27,000');
      await press('Create automation');
      expect(await errorAt('Off below (°C)')).toContain('Write 27000 or 27.');
      await field('Off below (°C)').fill('27,0');
      await see(/would have been on for .*–19:40/);
      if (width === WIDTHS[0]) await farm.check(page, 'thermostat');
      await press('Create automation');
      const sentence = 'Turn Fan 1 on when Temperature at Greenhouse air is above 30 °C and off below 27 °C';
      await page.locator('td', { hasText: sentence }).waitFor();
      for (const [temperature, state] of [
        [31, 'ON'],
        [26.9, 'OFF'],
        [31, 'ON'],
      ] as const) {
        await farm.report('gh-air', { temperature });
        await turned('fan', state);
      }
      await press('Edit Fan 1');
      await pick('Turn on', 'Water valve');
      await field('Name').fill('Kühlung <Süd>');
      await press('Save');
      await Promise.all([turned('fan', 'OFF'), turned('valve', 'ON'), see('Kühlung <Süd>')]);
      await see('Temperature at Greenhouse air is 26.9 °C');
      if (width === WIDTHS[0]) await farm.check(page, 'automations');
    });

    it.each(SWEPT_WIDTHS)('water at 06:00 unless the soil is wet at %i px', async (width) => {
      const page = await farm.open('/automations', { width });
      const { field, pick, press, see } = controlsOf(page);
      await press('New automation');
      await press('Schedule');
      await pick('Turn on', 'Water valve');
      await field('At').fill('06:00');
      await field('For').fill('10 minutes');
      await pick('Unless', 'Tomato bed');
      await page.getByLabel(/^Limit/).fill('40');
      await see('would have been on for 10 min: 06:00–06:10');
      if (width === WIDTHS[0]) await farm.check(page, 'watering');
      await press('Create automation');
      await press('Edit Water valve');
      expect(await rules()).toMatchObject([{ cron: '0 6 * * *', durationMs: 600_000, when: 'soil_moisture <= 40' }]);
      // The schedule starts at 06:00 and the site's clock shows afternoon, so extend the duration to 12 hours to make the valve open.
      await field('For').fill('12 hours');
      await press('Save');
      await turned('valve', 'ON');
      await farm.report('gh-soil', { soil_moisture: 40.5 });
      await turned('valve', 'OFF');
    });

    it("follow a door, and show the gateway's refusals at their fields", async () => {
      const page = await farm.open('/automations');
      const { field, pick, press, see, errorAt } = controlsOf(page);
      await press('New automation');
      await press('Follow a sensor');
      await pick('Turn on', 'Fan 1');
      await pick('When', 'Greenhouse door');
      await pick('Is', 'open');
      await press('Create automation');
      await farm.report('door', { contact: false });
      await turned('fan', 'ON');
      await press('Edit Fan 1');
      await see('Greenhouse door is open.');
      await press('Custom');
      await field('Sensors').fill('dor');
      await press('Save');
      expect(await errorAt('Sensors')).toBe('There is no sensor named dor.');
      await page.getByText('Advanced').click();
      await field('Minimum on time').fill('2 days');
      await page.getByText('Advanced').click();
      await press('Save');
      expect(await errorAt('Minimum on time')).toBe('Minimum on time must be at most 24 h.');
      await farm.check(page, 'automation-advanced');
    });
  });
};

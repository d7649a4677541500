import { describe, expect, it, onTestFinished } from 'vitest';
import { BOARDS } from '../../../../core/operations/boards.ts';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { meshTopic, SIMULATOR } from '../../../../core/protocol/index.ts';
import { connect } from '../../../server/served-node.ts';
import { type Farm, WIDTHS } from '../../support/farm.ts';
import { FARM_DEVICES } from '../../support/farm-history.ts';

const POLL = { timeout: 60_000 };

export default (farm: Farm): void => {
  const paramsOf = (device: string) => ({ site: farm.mesh.endpoints.site, device });

  describe('tiles', () => {
    it("shows today's energy and last night's low, folds a test device, and lists what needs care", async () => {
      const client = await connect(farm.mesh, farm.mesh.endpoints);
      onTestFinished(async () => {
        await client.endAsync();
        await farm.call(DEVICES.remove, { params: paramsOf('probe') });
      });
      const publish = (kind: 'meta' | 'state' | 'availability', payload: string) =>
        client.publishAsync(meshTopic(farm.mesh.endpoints.site, 'probe', kind), payload, { qos: 1 });
      await publish('meta', JSON.stringify({ name: 'probe', manufacturer: SIMULATOR }));
      await publish('state', '{"boot":"0000abcd","seq":0,"temperature":5}');
      await farm.write('probe', [
        [farm.calendar.todayMs - 3_600_000, { temperature: -2 }],
        [Date.now() - 86_460_000, { temperature: -9 }],
      ]);
      const page = await farm.open('/');
      const tile = (id: string) => page.locator(`article[data-key=${id}]`);
      await expect.poll(() => tile('meter').textContent(), POLL).toMatch(/Energy today 1[34](\.\d+)? kWh/);
      const hues = ['gh-air', 'meter', 'door'].map((id) => tile(id).getAttribute('data-hue'));
      expect(await Promise.all(hues)).toEqual(['orange', 'yellow', 'green']);
      const fold = page.getByRole('button', { name: 'Test devices (1)' });
      await fold.waitFor();
      expect(await tile('probe').count()).toBe(0);
      await fold.click();
      await tile('probe').getByText('24 h: -2.0 to 5.0 °C').waitFor();
      await farm.check(page, 'tiles');

      await publish('availability', 'offline');
      await page.getByRole('link', { name: 'Devices', exact: true }).click();
      await page.getByRole('link', { name: 'Batteries and silent devices' }).click();
      await page.getByRole('row', { name: /probe.*Offline/ }).waitFor();
      const emptiest = page.getByRole('table', { name: 'Batteries' }).locator('tbody tr').first();
      expect(await emptiest.textContent()).toMatch(/^Greenhouse doorLow12%Greenhouse/);
      await farm.check(page, 'batteries');
    });

    it.each(WIDTHS)('moves two devices to a location in any spelling at %i px', async (width) => {
      onTestFinished(async () => {
        for (const device of ['door', 'leak'] as const)
          await farm.call(DEVICES.label, { params: paramsOf(device), body: FARM_DEVICES[device] });
      });
      const page = await farm.open('/devices', { width });
      await page.getByRole('button', { name: 'Edit several' }).click();
      for (const name of ['Greenhouse door', 'Floor sensor']) await page.getByLabel(`Select ${name}`).check();
      await page.getByRole('button', { name: 'Edit selected' }).click();
      await page.getByLabel('Label of leak').fill('Drain');
      if (width === WIDTHS[0]) {
        await page.getByRole('button', { name: 'Barn' }).click();
        await farm.check(page, 'edit-several');
      } else await page.getByRole('textbox', { name: 'Location' }).fill('barn');
      await page.getByRole('button', { name: 'Save' }).click();
      await page.getByText('0 selected').waitFor();
      await page.getByRole('link', { name: 'Home', exact: true }).click();
      const barn = page.locator('.places section', { has: page.getByRole('heading', { name: 'Barn', exact: true }) });
      await expect
        .poll(() => barn.locator('h3').allTextContents(), POLL)
        .toEqual(['Drain', 'Greenhouse door', 'Main meter']);
    });

    it.each([
      ['gh-air', '/devices/gh-air'],
      ['fan', '/devices/fan'],
      ['explore', '/explore?device=gh-air&metric=temperature'],
    ])("shows the first chart of %s above a phone's bottom bar", async (name, path) => {
      const page = await farm.open(path, { width: WIDTHS[0] });
      await page.locator('.plot canvas').first().waitFor();
      if (name === 'fan')
        await page
          .getByRole('button', { name: /^Turn on/ })
          .first()
          .waitFor();
      const { y, height } = (await page.locator('.plot').first().boundingBox())!;
      expect(y + height).toBeLessThan(730);
    });

    it('shows an override and a firing alert on a wall only while they last [full]', async () => {
      const params = await farm.call(BOARDS.add, { body: { name: 'Door' } });
      onTestFinished(async () => {
        await farm.call(BOARDS.remove, { params });
        await farm.mesh.cli('alert remove mild');
        await farm.call(DEVICES.remove, { params: paramsOf('pantry') });
      });
      await farm.mesh.cli('device add pantry');
      for (const item of [
        { kind: 'tile', device: 'fan' },
        { kind: 'chart', device: 'pantry', metric: 'temperature' },
      ] as const)
        await farm.call(BOARDS.pin, { params, body: { item } });
      const { secret } = await farm.call(BOARDS.link, { params, body: { name: 'Wall' } });
      await farm.mesh.cli('alert add mild --device pantry --when', 'temperature > 12');
      await farm.report('pantry', { temperature: 13 });
      await farm.mesh.cli('device switch fan off --for 2h');
      const override = /Turned off by hand until 1[56]:\d\d/;
      const [home, wall] = [await farm.open('/', { width: WIDTHS[0] }), await farm.open(`/wall#${secret}`)];
      for (const page of [home, wall]) await page.getByText(override).waitFor();
      await wall.getByText('1 firing').waitFor();
      await farm.check(home, 'override');
      await farm.report('pantry', { temperature: 3 });
      await home.getByRole('button', { name: 'End override' }).click();
      await home.getByRole('dialog').getByRole('button', { name: 'End override' }).click();
      for (const page of [home, wall]) await page.getByText(override).waitFor({ state: 'detached' });
      await wall.getByText('1 firing').waitFor({ state: 'detached' });
      await wall.getByText(/\d past alert/).waitFor();
    });

    it('fills a wall screen without scrolling', async () => {
      const params = await farm.call(BOARDS.add, { body: { name: 'Packing shed' } });
      onTestFinished(async () => void (await farm.call(BOARDS.remove, { params })));
      for (const item of [
        ...['gh-air', 'door', 'meter', 'fan'].map((device) => ({ kind: 'tile', device }) as const),
        { kind: 'chart', device: 'gh-air', metric: 'temperature' } as const,
        { kind: 'bars', device: 'meter', metric: 'energy' } as const,
      ])
        await farm.call(BOARDS.pin, { params, body: { item } });
      const { secret } = await farm.call(BOARDS.link, { params, body: { name: 'Wall' } });
      const page = await farm.open(`/wall#${secret}`);
      await page.getByText(/Energy today 1[34]/).waitFor();
      await page.locator('canvas').waitFor();
      await farm.check(page, 'wall');
      for (const size of [
        { width: 1920, height: 1080 },
        { width: 1024, height: 600 },
      ]) {
        await page.setViewportSize(size);
        const bottom = () =>
          page.locator('.board > li:last-child').evaluate((pin) => pin.getBoundingClientRect().bottom);
        await expect.poll(bottom, POLL).toSatisfy((px: number) => px > 0.95 * size.height && px <= size.height);
      }
    });
  });
};

import { describe, expect, it, onTestFinished } from 'vitest';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import { METRIC_SETTINGS } from '../../../../core/operations/metrics.ts';
import { SETTINGS } from '../../../../core/operations/settings.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';
import { type Farm, WIDTHS } from '../../support/farm.ts';
import { openTab } from '../../support/menus.ts';

const exact = { exact: true };

export default (farm: Farm): void => {
  const removeLater = (name: string) =>
    onTestFinished(async () => void (await farm.call(ALERTS.remove, { params: { name } })));

  describe('words', () => {
    it.each(WIDTHS)('reaches every page from one row at %i px, and can be installed', async (width) => {
      const page = await farm.open('/topics', { width });
      await page.getByRole('heading', { name: 'Topic tree' }).waitFor();
      const nav = page.getByRole('navigation', { name: 'Pages' });
      expect((await page.locator('header.top').boundingBox())?.height).toBeLessThan(60);
      if (width < 1_000) expect((await nav.boundingBox())?.y).toBeGreaterThan(730);
      await nav.getByRole('button', { name: width < 1_000 ? 'Menu' : 'Manage' }).click();
      await expect.poll(() => nav.getByRole('link').count()).toBe(11);
      if (width < 1_000) await farm.check(page, 'system');
      expect(await nav.locator('[aria-current]:visible').innerText()).toBe('System');
      await nav.getByRole('link', { name: 'Account' }).click();
      await expect.poll(() => nav.getByRole('link').count()).toBe(width < 1_000 ? 4 : 7);
      const { errors, manifest } = await (await page.context().newCDPSession(page)).send('Page.getAppManifest');
      expect([errors, manifest.startUrl]).toEqual([[], new URL('/', page.url()).href]);
      expect(
        await page.evaluate(
          `fetch('${manifest.icons?.[0]?.url}').then((r) => r.blob()).then(createImageBitmap).then((i) => i.width)`,
        ),
      ).toBe(512);
    });

    it('alerts on an open door under a free name, on a phone', async () => {
      const page = await farm.open('/alerts', { width: 390 });
      await page.getByRole('button', { name: 'New rule' }).click();
      await page.getByText('Advanced').click();
      await page.getByLabel('Name', exact).fill('Tür left <open>');
      await page.getByLabel('Reading', exact).selectOption('contact');
      await page.getByLabel('Is', exact).selectOption({ label: 'open' });
      await page.getByLabel('For', exact).selectOption('no time at all');
      await page.getByLabel('Devices', exact).fill('Greenhouse door');
      await page.getByLabel('Webhook URL').fill('nowhere');
      await page.keyboard.press('Enter');
      await page.locator('.field', { hasText: 'Webhook URL must be a URL' }).waitFor();
      await page.getByLabel('Webhook URL').fill('');
      await page.keyboard.press('Enter');
      removeLater('tur-left-open');
      await page.getByRole('row', { name: /Tür left <open>.*Contact is open.*Greenhouse door/ }).waitFor();
      await farm.report('door', { contact: false });
      await page.getByRole('table', { name: 'Active alerts' }).getByText('Greenhouse door: Contact is open').waitFor();
      await farm.check(page, 'alerts');
    });

    it("charts a state in the user's own words", async () => {
      const page = await farm.open('/devices/leak');
      const legend = page.locator('.chart[data-metric=water_leak] .legend');
      await legend.getByText('dry').waitFor();
      const call = { params: { site: 'home', device: 'leak' }, body: { metric: 'water_leak', states: null } };
      onTestFinished(async () => void (await farm.call(METRIC_SETTINGS.set, call)));
      await openTab(page, 'Settings');
      await page.getByRole('button', { name: /Adjust water.leak/i }).click();
      await page.getByLabel('Words for on and off').fill('flooded/fine');
      await page.keyboard.press('Enter');
      await page.getByRole('dialog').waitFor({ state: 'detached' });
      await openTab(page, 'Readings');
      await legend.getByText('fine').waitFor();
    });

    it('takes a limit in °F, and notifies in °F', async () => {
      const webhook = await WebhookReceiver.start();
      onTestFinished(() => webhook.stop());
      await farm.call(SETTINGS.set, { body: { units: 'us' } });
      onTestFinished(async () => void (await farm.call(SETTINGS.set, { body: { units: null } })));
      await expect
        .poll(async () => JSON.stringify((await farm.api.send('GET', '/api/account/units')).body))
        .toContain('"us"');
      const page = await farm.open('/alerts');
      await page.getByRole('button', { name: 'New rule' }).click();
      await page.getByText('Advanced').click();
      await page.getByLabel('Name', exact).fill('Too warm');
      await page.getByLabel('Add a device').selectOption('cold-room');
      await page.getByLabel('Reading', exact).selectOption('any temperature');
      await page.getByLabel('For', exact).selectOption('no time at all');
      await page.getByLabel('Limit', exact).pressSequentially('46,4');
      const condition = page.getByLabel('Condition', exact);
      expect(await condition.inputValue()).toBe('any temperature > 46.4 °F');
      const until = page.getByLabel('Until', exact);
      await until.fill('any temperature < 40');
      await page.getByText('Write the limit with its unit, as in 40 °F.').waitFor();
      await until.press('Enter');
      await until.fill('');
      await condition.fill('');
      await condition.pressSequentially('any temperature > 46,4 f');
      await page.getByLabel('Ends when back by').fill('1,8');
      await page.getByLabel('Webhook URL').fill(webhook.url);
      await page.getByLabel('Format').selectOption('ntfy');
      await farm.check(page, 'rule');
      await page.getByRole('button', { name: 'Create rule' }).click();
      removeLater('too-warm');
      await page.getByText('Any temperature is above 46.4 °F · ends when back by 1.8 °F').waitFor();
      expect(await farm.call(ALERTS.rules)).toContainEqual(
        expect.objectContaining({ when: 'any temperature > 8', hysteresis: 1 }),
      );
      await farm.report('cold-room', { temperature: 9.5 });
      await expect
        .poll(() => webhook.requests[0])
        .toMatchObject({
          headers: { title: 'Alarm: Too warm (Cold room)' },
          body: 'Cold room (Cold store): Temperature is 49.1 °F, above 46.4 °F',
        });
    });
  });
};

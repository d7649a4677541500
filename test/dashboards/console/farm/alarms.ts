import type { Page } from 'playwright-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { gatewayRequest } from '../../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';
import type { Farm } from '../../support/farm.ts';
import { choose } from '../../support/menus.ts';
import { auditPage } from '../../support/page-audit.ts';
import { logIn } from '../../support/session.ts';

const field = (page: Page, label: string) => page.getByRole('dialog').getByLabel(label, { exact: true });

async function submit(page: Page): Promise<void> {
  await page.getByRole('button', { name: /^(Create|Save) rule$/ }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

export default (farm: Farm): void => {
  const undo = (command: string) => onTestFinished(async () => void (await farm.mesh.cli(command)));
  const ruleNamed = async (name: string) => (await farm.call(ALERTS.rules)).find((rule) => rule.name === name);
  async function contact(name: string): Promise<WebhookReceiver> {
    const phone = await WebhookReceiver.start();
    onTestFinished(() => phone.stop());
    await farm.mesh.cli(`alert contact add ${name} --format ntfy --webhook ${phone.url}`);
    undo(`alert contact remove ${name}`);
    return phone;
  }

  describe('alarms', () => {
    it('starts from a tile and from a chart, which then show the limit', async () => {
      await contact('ada');
      const page = await farm.open('/', { width: 360 });
      await page.getByRole('button', { name: 'More of Cold room' }).click();
      await page.getByRole('button', { name: 'New alarm' }).click();
      await page.getByText(/^Now [\d.]+ °C$/).waitFor();
      await field(page, 'Limit').pressSequentially('-18,5');
      await page.getByText('Tell ada when Cold room is above -18.5 °C.').waitFor();
      await field(page, 'For').selectOption('10 minutes');
      await page.getByText('Tell ada when Cold room is above -18.5 °C for 10 minutes.').waitFor();
      await page.getByText(/it would have fired once.* It would be firing now/).waitFor();
      await auditPage(page, 'alarm-sentence', 'window');
      await submit(page);
      undo('alert remove cold-room-is-too-warm');
      await page.getByText('Alarm when above -18.5 °C').waitFor();

      await page.getByRole('link', { name: 'Cold room', exact: true }).click();
      const chart = page.locator('.chart[data-metric=temperature]');
      await choose(chart, 'Actions for Temperature', 'New alarm');
      await field(page, 'Limit').fill('90');
      await page.getByText('it would not have fired').waitFor();
      await submit(page);
      undo('alert remove cold-room-is-too-warm-2');
      await chart.getByText('Cold room is too warm (2) > 90.0 °C').waitFor();
      expect(await ruleNamed('cold-room-is-too-warm')).toMatchObject({
        when: 'temperature > -18.5',
        device: 'cold-room',
        forMs: 600_000,
        siteContact: 'ada',
      });

      await page.goto(new URL('/alerts/cold-room-is-too-warm', page.url()).href);
      await page.getByRole('button', { name: 'Edit' }).click();
      await field(page, 'Is').selectOption('<');
      await submit(page);
      await page.getByRole('heading', { name: 'Cold room is too cold' }).waitFor();
    });

    it('shows on a tile the limits of rules for a pattern or a location', async () => {
      const selectors = [
        { locations: ['Elsewhere'] },
        { exclude: ['cold-*'] },
        { devices: ['cold-*'] },
        { locations: ['Cold store'] },
      ];
      for (const [at, selector] of selectors.entries()) {
        await farm.call(ALERTS.add, { body: { name: `wide${at}`, when: `any temperature > 9${at}`, ...selector } });
        undo(`alert remove wide${at}`);
      }
      const page = await farm.open('/', { width: 360 });
      const limits = page.locator('[data-key=cold-room] .alarm-limits');
      await expect.poll(() => limits.innerText()).toBe('Alarm when above 92 °C or above 93 °C');
      await farm.check(page, 'alarm-limits');
    });

    it('words doors, leaks and silence, and says that nobody is told', async () => {
      const page = await farm.open('/alerts', { width: 360 });
      await page.getByRole('button', { name: 'New rule' }).click();
      await page.getByText('This alarm will tell nobody.').waitFor();
      await field(page, 'When').selectOption('door');
      await page.getByText('Tell nobody when Greenhouse door is open.').waitFor();
      await field(page, 'When').selectOption('leak');
      await page.getByText(/^Tell nobody when .* is wet\.$/).waitFor();
      await field(page, 'Is').selectOption('not reporting');
      await page.getByRole('button', { name: 'Set up your phone' }).click();
      await page.getByRole('dialog', { name: 'Your phone' }).waitFor();
      await page.keyboard.press('Escape');
      await page.getByText(/stops reporting for 5 min\.$/).waitFor();
      await page.getByText('In the last 30 days it would').waitFor();
    });

    it('notifies the people responsible for a device, and silences a location', async () => {
      await farm.mesh.cli('alert add shops --when temperature>90');
      undo('alert remove shops');
      const page = await farm.open('/alerts');
      await page.getByRole('button', { name: 'Edit shops' }).click();
      const tick = page.getByLabel('Notify the people responsible for the device');
      if (!(await tick.isVisible())) await page.getByText('Advanced', { exact: true }).click();
      await tick.check();
      await page.getByText(/^Tell the people responsible for the device when/).waitFor();
      expect(await page.getByText('This alarm will tell nobody.').count()).toBe(0);
      await submit(page);
      await page.getByRole('cell', { name: 'the people responsible for the device' }).waitFor();

      await page.getByRole('button', { name: 'Silence shops', exact: true }).click();
      await field(page, 'When').selectOption('recurring');
      expect(await field(page, 'Between').inputValue()).toBe('');
      await field(page, 'Between').fill('06:00-06:30');
      await field(page, 'Location').selectOption('Cold store');
      await page.getByRole('dialog').getByRole('button', { name: 'Silence' }).click();
      const silenced = page.getByText('Silenced in Cold store 06:00-06:30 every day');
      await silenced.getByRole('button').click();
      await silenced.waitFor({ state: 'detached' });
    });

    it('adds a contact that belongs to a user', async () => {
      const phone = await WebhookReceiver.start();
      onTestFinished(() => phone.stop());
      await farm.mesh.cli('user add maria --role staff --device door');
      undo('user remove maria --yes');
      await farm.mesh.cli('alert add shops --when temperature>90 --notify-scopes');
      undo('alert remove shops');
      const page = await farm.open('/alerts');
      await page.getByRole('button', { name: 'New contact' }).click();
      await field(page, 'Name').fill('shop');
      await field(page, 'Belongs to').fill('maria');
      await field(page, 'ntfy server').fill(new URL(phone.url).origin);
      onTestFinished(async () => void (await farm.call(ALERTS.setServices, { body: { ntfy: null } })));
      await page.getByRole('button', { name: 'Send a test' }).click();
      await page.getByRole('button', { name: 'It arrived' }).click();
      await page.getByRole('row', { name: /only alerts that maria may see.* shops/ }).waitFor();
      await page.getByRole('button', { name: 'Remove shop', exact: true }).click();
      await page.getByRole('button', { name: 'Remove contact' }).click();
      await page.getByText('No contacts yet.').waitFor();
    });

    it('saves any rule unchanged', async () => {
      const phone = await contact('ada');
      await contact('ben');
      const policy = {
        contacts: ['ben', 'ada'],
        notifiesScopes: true,
        severity: 'info' as const,
        repeatMs: 90_000,
        ackForMs: 0,
        escalations: [{ contact: 'ben', afterMs: 61_000 }],
      };
      const rules = [
        {
          when: 'temperature >= 91.2345',
          forMs: 61_500,
          hysteresis: 0,
          devices: ['cold-*', 'door'],
          exclude: ['x'],
          ...policy,
        },
        { when: 'temperature > 90 and humidity > 99', until: 'temperature < 80', locations: ['Cold store'] },
        { when: 'water_leak != 0', destinations: [{ channel: 'webhook' as const, url: phone.url }] },
        { when: 'disk > 99.9%', hysteresis: 3 },
      ];
      for (const [at, rule] of rules.entries()) {
        await farm.call(ALERTS.add, { body: { name: `kept${at}`, ...rule } });
        undo(`alert remove kept${at}`);
      }
      const settings = async () => (await farm.call(ALERTS.rules)).map(({ warnings, createdBy, ...rule }) => rule);
      const [before, page] = [await settings(), await farm.open('/alerts')];
      for (const at of rules.keys()) {
        await page.getByRole('button', { name: `Edit kept${at}` }).click();
        await submit(page);
      }
      expect(await settings()).toEqual(before);
    });

    it("tells the site's contact of a recurring or long silence by staff", async () => {
      const phone = await contact('ada');
      await farm.mesh.cli('site set --notify ada');
      undo('site set --notify default');
      await farm.mesh.cli('alert add hot --when temperature>90');
      undo('alert remove hot');
      const account = await farm.mesh.json('user add picker --role staff');
      undo('user remove picker --yes');
      const [staff, path] = [await logIn(farm.mesh, account), '/alerts/rules/hot/silence'];
      await farm.mesh.cli('alert silence hot --for 30d');
      for (const body of [{ forMs: 7_200_000 }, { between: '00:00-24:00', reason: 'noisy' }])
        expect((await staff.send('POST', `/api/gateway${path}`, body)).status).toBe(200);
      const body = { forMs: 7 * 86_400_000, device: 'cold-room' };
      await gatewayRequest(farm.mesh.endpoints.gateways[0]?.http + path, { account, method: 'POST', body });
      await expect
        .poll(() => phone.requests.map(({ body }) => body).filter((text) => text.includes('silenced')))
        .toEqual([
          'picker silenced the alarm “hot” at 00:00-24:00 every day: noisy. You can end this under Alerts.',
          expect.stringContaining('picker silenced the alarm “hot” on Cold room for 7 d'),
        ]);
    });
  });
};

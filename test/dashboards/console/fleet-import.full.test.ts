import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { connect, mqttLogin } from '../../server/served-node.ts';
import { eventually } from '../../support/eventually.ts';
import { fleetCsv, loginsIn } from '../../support/fleet-file.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { IS_FULL } from '../../support/tier.ts';
import { launchBrowser } from '../support/browser.ts';
import { auditPage } from '../support/page-audit.ts';
import { consoleUrlOf, logIn, loginLinkOf } from '../support/session.ts';

const SHOP = 40;
const DEVICES = (IS_FULL ? 50 : 3) * SHOP;
/** In Store 03, with a limit of -15. */
const WARM = 84;

describeWithPeers('a fleet from a file', ['chromium'], () => {
  it('is imported, watched by one rule, and changed a shop at a time', async () => {
    const [node, browser] = await Promise.all([TestNode.start(), launchBrowser()]);
    onTestFinished(() => browser.close().finally(() => node.destroy()));
    const [page, url, total] = [await browser.context.newPage(), consoleUrlOf(node), DEVICES.toLocaleString('en')];
    await page.setViewportSize({ width: 390, height: 800 });
    const audit = (name: string) => IS_FULL && auditPage(page, name);
    const click = (name: string) => page.getByRole('button', { name, exact: true }).last().click();
    const shows = (text: string) =>
      expect.poll(() => page.locator('body').innerText(), { timeout: 60_000 }).toContain(text);
    const downloadOf = async (button: string) => {
      const [download] = await Promise.all([page.waitForEvent('download'), click(button)]);
      return loginsIn(readFileSync(await download.path(), 'utf8'));
    };
    const preview = async (text: string) => {
      await page
        .getByLabel('File')
        .setInputFiles({ name: 'shops.csv', mimeType: 'text/csv', buffer: Buffer.from(text) });
      await click('Preview');
    };

    await page.goto(loginLinkOf(node));
    await page.goto(`${url}/devices`);
    await page.getByRole('link', { name: 'Import devices' }).click();
    await preview('device,kind\nok,\nbad,toaster\n');
    await shows('Line 3: kind "toaster" must be one of');
    await preview(fleetCsv(DEVICES, SHOP));
    await shows(`Would add ${total} and update 0`);
    await audit('device import');
    const logins = await downloadOf('Import');
    await shows(`Added ${total} and updated 0`);
    expect(logins).toHaveLength(DEVICES);

    // -12 is too warm for a limit of -15, but not for one of -10. The rule must ignore the shelves.
    const temperatureOf = (at: number) => (at % 2 ? 20 : at % 4 || at === WARM ? -12 : -20);
    const [site, own] = [await connect(node, node.endpoints), await connect(node, logins[WARM]!)];
    await Promise.all(
      logins.map(({ device }, at) =>
        (at === WARM ? own : site).publishAsync(
          `mesh/v1/home/${device}/state`,
          `{"temperature":${temperatureOf(at)}}`,
          { qos: 1 },
        ),
      ),
    );
    await Promise.all([site.endAsync(), own.endAsync()]);
    await page.goto(url);
    await shows(`${total} of ${total} devices online`);
    await page.goto(`${url}/alerts`);
    await click('New rule');
    await page.getByLabel('Compared with').selectOption("Each device's own limit");
    await page.getByRole('combobox', { name: 'For', exact: true }).selectOption('no time at all');
    await page.getByLabel('Only those with').fill('type=freezer');
    await shows(`Matches ${(DEVICES / 2).toLocaleString('en')} now`);
    await click('Create rule');
    await shows(`Unit ${WARM} (Store 03): Temperature is -12 °C, above -15 °C`);

    await page.goto(url);
    await page.locator('#state', { hasText: '1 alert firing' }).waitFor();
    await page.locator('#locations li:first-child a', { hasText: 'Store 03' }).click();
    await page.locator(`article:first-of-type[data-key=d-${WARM}][data-firing=true]`).waitFor();

    const shop = `${url}/devices?query=${encodeURIComponent('location=Store 02')}`;
    await page.goto(`${shop}&show=alarm`);
    await shows('0 found');
    expect(await page.getByRole('button', { name: 'Rotate passwords' }).count()).toBe(0);
    await page.goto(shop);
    await shows(`Change all ${SHOP}:`);
    await audit('bulk actions');
    await click('Rotate passwords');
    await shows(`Rotate the passwords of ${SHOP} devices?`);
    const rotated = await downloadOf('Rotate');
    await click('Done');
    const codes = async (some: typeof logins) => {
      const found = new Set();
      for (const login of some) found.add(await mqttLogin(node, login));
      return [...found];
    };
    expect(rotated.map(({ device }) => device).sort()).toEqual(
      logins
        .slice(SHOP, 2 * SHOP)
        .map(({ device }) => device)
        .sort(),
    );
    expect(await codes([...rotated, logins[SHOP - 1]!, logins[2 * SHOP]!])).toEqual([0]);
    expect(await codes([logins[SHOP]!, logins[2 * SHOP - 1]!])).not.toContain(0);

    const { password } = await node.json('user add ada --role staff --location', 'Store 02');
    const ada = await eventually(() => logIn(node, { username: 'ada', password }));
    const read = async (path: string) => (await ada.send('GET', `/api${path}`)).body;
    expect(await read('/gateway/device-totals')).toMatchObject({ total: SHOP, alarm: 0, locationCount: 1 });
    expect(await read('/gateway/device-names?where=type=freezer')).toHaveProperty('devices.length', SHOP / 2);
    expect(await read('/gateway/device-rows')).toHaveProperty('rows.length', SHOP);
    for (const query of [`device=d-${WARM}`, 'where=location=Store+03'])
      expect(await read(`/gateway/device-rows?${query}`)).toEqual({ rows: [] });
    await eventually(async () =>
      expect(await read('/devices?query=type=freezer')).toMatchObject({ matched: SHOP / 2 }),
    );
    const changes = {
      'device-passwords': { devices: ['d-40'] },
      'device-rows': { rows: [{ device: 'd-40', kind: 'none' }] },
    };
    for (const [path, body] of Object.entries(changes))
      expect(await ada.send('POST', `/api/gateway/${path}`, body)).toMatchObject({ status: 403 });

    if (!IS_FULL) return;
    await click('Set location or attributes');
    await page.getByLabel('Attributes', { exact: true }).fill('Region=north');
    await audit('bulk change');
    await click('Save');
    await page.locator('dialog').waitFor({ state: 'detached' });
    await page.goto(`${url}/devices/d-${SHOP}/settings`);
    await shows('Attributes: type=freezer, max=-15, region=north');
    await click('Edit attributes');
    await page.getByLabel('Attributes', { exact: true }).fill('type=freezer\nmax=-18');
    await click('Save');
    await page.getByText('Attributes: type=freezer, max=-18', { exact: true }).waitFor();
    expect(await read('/gateway/device-names?where=region=north')).toHaveProperty('devices.length', SHOP - 1);
  });
});

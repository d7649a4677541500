import { expect, it, onTestFinished } from 'vitest';
import { addDevices } from '../../gateway/features/uses/site.ts';
import { eventually } from '../../support/eventually.ts';
import { startSite } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { launchBrowser } from '../support/browser.ts';
import { auditPage } from '../support/page-audit.ts';
import { consoleUrlOf, logIn, loginLinkOf } from '../support/session.ts';

/** Three shops of 22 devices. All of Store 01 and one device of Store 02 have low batteries, and one freezer of Store 03 is warm. */
const FLEET = Object.fromEntries(
  Array.from({ length: 66 }, (_, at) => [
    `fr-${String(at).padStart(2, '0')}`,
    {
      area: `Store 0${Math.floor(at / 22) + 1}`,
      metrics: { temperature: at === 60 ? -5 : -20, battery: at < 23 ? 5 : 80 },
    },
  ]),
);

describeWithPeers('a fleet in the console', ['chromium'], () => {
  it('leads from Home to the warm freezer, pages the alerts, changes a selection, and keeps to a scope', async () => {
    const browser = await launchBrowser();
    onTestFinished(browser.close);
    const { node } = await startSite();
    await node.cli('alert add warm --for 0 --when', 'temperature > -15');
    await node.cli('alert add weak --for 0 --severity warning --when', 'battery < 10');
    await node.cli('device add spare');
    await addDevices(node, FLEET);
    const owner = await logIn(node);
    const label = (device: string, body: object) =>
      owner.send('POST', `/api/gateway/devices/home/${device}/label`, body);
    await label('spare', { location: 'store 02' });
    await label('fr-22', { location: 'Store 02', attributes: { type: 'chiller' } });
    await eventually(async () =>
      expect((await owner.send('GET', '/api/gateway/device-totals')).body).toMatchObject({
        total: 67,
        alarm: 24,
        locations: [
          { name: 'Store 03', total: 22, online: 22, alarm: 1, urgent: 1 },
          { name: 'Store 01', alarm: 22, urgent: 0 },
          { name: 'Store 02', total: 23, online: 22, never: 1, alarm: 1 },
        ],
      }),
    );

    const page = await browser.context.newPage();
    await page.setViewportSize({ width: 390, height: 800 });
    await page.goto(loginLinkOf(node));
    await page.locator('#state', { hasText: '24 alerts firing' }).waitFor();
    await page.getByText('66 of 67 devices online').waitFor();
    await auditPage(page, 'fleet home');
    await page.locator('#locations a').first().click();
    await page.locator('article:first-of-type[data-key=fr-60][data-firing=true]').waitFor();
    expect(await page.locator('article').count()).toBe(22);
    await auditPage(page, 'fleet location');

    await page.goto(`${consoleUrlOf(node)}/devices?battery=low&show=alarm&query=Store+02`);
    await page.getByText('1 found').waitFor();
    await auditPage(page, 'fleet search');
    await page.goto(`${consoleUrlOf(node)}/alerts`);
    const active = page.getByRole('region', { name: 'Active alerts' });
    await active.locator('tbody tr:first-child', { hasText: 'fr-60' }).waitFor();
    await active.getByRole('button', { name: 'Next' }).click();
    await expect.poll(() => active.locator('tbody tr').count()).toBe(4);
    await page.getByText('23 firing').waitFor();

    const { password } = await node.json('user add ada --role staff --location', 'Store 02');
    const ada = await eventually(() => logIn(node, { username: 'ada', password }));
    const read = async (path: string) => (await ada.send('GET', `/api${path}`)).body;
    expect(await read('/gateway/device-totals')).toMatchObject({ total: 2, alarm: 1, locationCount: 1 });
    expect(await read('/gateway/alerts?limit=0')).toMatchObject({ active: [], counts: [{ rule: 'weak', count: 1 }] });
    expect(await read('/gateway/alerts/active?devices=fr-60')).toEqual({ total: 0, active: [] });
    for (const filter of ['show=alarm', 'battery=low', 'query=type=chiller', 'query=chiller'])
      await eventually(async () => expect(await read(`/devices?${filter}`)).toMatchObject({ rows: [{ id: 'fr-22' }] }));

    // A replaced sensor is neither listed nor changed.
    await node.cli('device merge fr-00 fr-01 --interleave --yes');
    await page.goto(`${consoleUrlOf(node)}/devices?query=name%3Dfr-0*`);
    await page.getByText('Change all 9:').waitFor();
    await page.getByRole('button', { name: 'Set location or attributes' }).click();
    const dialog = page.getByRole('dialog', { name: 'Change 9 devices?' });
    await dialog.getByLabel('Attributes', { exact: true }).fill('region=north');
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.waitFor({ state: 'detached' });
    const { devices } = (await owner.send('GET', '/api/gateway/device-names?where=region=north')).body;
    expect(devices).toEqual(Object.keys(FLEET).slice(1, 10));
  });

  it('offers a device beyond the first 1,000 in the rule form [full]', async () => {
    const browser = await launchBrowser();
    onTestFinished(browser.close);
    const { node } = await startSite();
    await addDevices(node, {
      ...Object.fromEntries(Array.from({ length: 1_000 }, (_, at) => [`fr-${at}`, {}])),
      zinc: { location: 'The walk-in freezer behind the bakery of the shop at the harbour', metrics: { co2: 500 } },
    });
    const page = await browser.context.newPage();
    await page.setViewportSize({ width: 390, height: 800 });
    await page.goto(loginLinkOf(node));
    await page.getByRole('link', { name: 'harbour' }).click();
    await page.locator('article[data-key=zinc]').waitFor();
    await auditPage(page, 'fleet long location');
    await page.goto(`${consoleUrlOf(node)}/alerts`);
    await page.getByRole('button', { name: 'New rule' }).click();
    await page.getByText('Only 1,000 of 1,001 are offered.').waitFor();
    await page.getByLabel('Search the devices').fill('harbour');
    await page.getByLabel('When', { exact: true }).selectOption('zinc');
    await page.getByLabel('Search the devices').fill('');
    await page.getByText('Only 1,000 of 1,001 are offered.').waitFor();
    await page.getByText(/^(Now|Last known:) 500/).waitFor();
    await page.getByLabel('Limit').fill('900');
    await auditPage(page, 'fleet picker');
    await page.getByRole('button', { name: 'Create rule' }).click();
    await page.getByRole('dialog').waitFor({ state: 'hidden' });
    expect(await node.cli('alert list')).toMatch(/co2 > 900.*zinc/);
  });
});

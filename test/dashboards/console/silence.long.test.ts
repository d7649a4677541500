import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../server/served-node.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { TasmotaPlug } from '../../support/tasmota-plug.ts';
import { launchBrowser } from '../support/browser.ts';
import { openTab } from '../support/menus.ts';
import { auditPage } from '../support/page-audit.ts';
import { consoleUrlOf, logIn } from '../support/session.ts';

describeWithPeers("a device's silence limit on a phone", ['chromium'], () => {
  it('is set on its page, and proposed for alarms and automations', async () => {
    const [node, browser] = await Promise.all([TestNode.start(), launchBrowser()]);
    onTestFinished(() => browser.close().finally(() => node.destroy()));
    const client = await connect(node, node.endpoints);
    onTestFinished(() => client.endAsync(true));
    await TasmotaPlug.attach(client, 'fan');
    await client.publishAsync('mesh/v1/home/cold/state', '{"temperature":4}', { qos: 1 });
    const [url, session] = [
      consoleUrlOf(node),
      await logIn(node, { username: 'operator', password: node.endpoints.password }),
    ];
    const [name = '', value = ''] = session.cookie.split('=');
    await browser.context.addCookies([{ name, value, url }]);
    const page = await browser.context.newPage();
    await page.setViewportSize({ width: 360, height: 800 });
    const click = (name: string) => page.getByRole('button', { name, exact: true }).first().click();
    const choose = (name: string, option: string) =>
      page.getByRole('combobox', { name, exact: true }).selectOption(option);
    const shows = (text: string, selector = 'dialog') =>
      expect.poll(() => page.locator(selector).innerText()).toContain(text);

    await page.goto(`${url}/devices/cold/settings`);
    await shows('No alarm tells you of its silence.', 'main');
    await click('Change silence limit');
    await page.getByLabel('Silent after').fill('2 s');
    await click('Save');
    await shows('from 10 seconds to 30 days');
    await auditPage(page, 'silence field');
    await page.getByLabel('Silent after').fill('35 minutes');
    await click('Save');
    await expect
      .poll(async () => JSON.stringify(await session.send('GET', '/api/devices')))
      .toContain('"limitMs":2100000');
    await node.cli('alert add warm --when temperature>8');
    await shows('you hear after 35 minutes of silence (your setting).', 'main');
    await auditPage(page, 'silence device', 'page');

    await openTab(page, 'Readings');
    await click('Actions for Temperature');
    await click('New alarm');
    await shows('you hear after 35 minutes of silence');
    await choose('Is', 'not reporting');
    await shows('stops reporting for 35 min');
    await choose('For', '10 minutes');
    await shows('10 minutes may pass without a reading');
    await auditPage(page, 'silence alarm');

    await page.goto(`${url}/automations`);
    await click('New automation');
    await choose('When', 'cold');
    await shows("Without a fresh reading within the sensor's silence limit it is off.");
  });
});

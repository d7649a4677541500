import { expect, it, onTestFinished } from 'vitest';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { addDevices } from '../../gateway/features/uses/site.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { launchBrowser } from '../support/browser.ts';
import { auditPage } from '../support/page-audit.ts';
import { consoleUrlOf, logIn } from '../support/session.ts';

describeWithPeers('a rule for all freezers', ['chromium'], () => {
  it('[full] is made, edited and silenced in the console', async () => {
    const [node, browser] = await Promise.all([TestNode.start(), launchBrowser()]);
    onTestFinished(() => browser.close().finally(() => node.destroy()));
    const all = { f1: { type: 'freezer', max: '-15' }, f2: { type: 'freezer', max: '12' }, shelf: { type: 'shelf' } };
    await addDevices(node, { f1: {}, f2: {}, shelf: {} });
    for (const [device, attributes] of Object.entries(all))
      await callGateways(node.endpoints, DEVICES.label, { params: { site: 'home', device }, body: { attributes } });
    const url = consoleUrlOf(node);
    const session = await logIn(node, { username: 'operator', password: node.endpoints.password });
    const [name = '', value = ''] = session.cookie.split('=');
    await browser.context.addCookies([{ name, value, url }]);
    const page = await browser.context.newPage();
    await page.setViewportSize({ width: 360, height: 800 });
    const click = (name: string | RegExp) => page.getByRole('button', { name }).last().click();
    const shows = (text: string, selector = 'dialog') =>
      expect.poll(() => page.locator(selector).innerText()).toContain(text);
    const rules = () => callGateways(node.endpoints, ALERTS.rules, {});

    await page.goto(`${url}/alerts`);
    await click('New rule');
    await page.getByLabel('Compared with').selectOption("Each device's own limit");
    await page.getByRole('combobox', { name: 'For', exact: true }).selectOption('no time at all');
    await page.getByLabel('Only those with').fill('type=freezer');
    await shows('Matches 2 now: f1, f2');
    await shows('any sensor where type=freezer is above its own max');
    await auditPage(page, 'own limit');
    await click('Create rule');
    await shows('f1: Temperature is 9 °C, above -15 °C', 'main');
    expect(await rules()).toMatchObject([{ when: 'any temperature > @max', where: ['type=freezer'] }]);

    await page.goto(url);
    await shows('Alarm when above 12 °C', 'article[data-key=f2]');
    expect(await page.locator('article[data-key=shelf]').innerText()).not.toContain('Alarm when');

    await page.goto(`${url}/alerts`);
    await click(/^Silence /);
    await page.getByLabel('Only those with').fill('max=-15');
    await click(/^Silence$/);
    await shows('Silenced where max=-15', 'main');
    await click(/^Edit /);
    await page.getByLabel('Only those with').fill('');
    await click('Save rule');
    await shows('does not watch shelf: the attribute max is not set', 'main');
  });
});

import { expect, it, onTestFinished } from 'vitest';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { addDevices } from '../../gateway/features/uses/site.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { launchBrowser } from '../support/browser.ts';
import { auditPage } from '../support/page-audit.ts';
import { consoleUrlOf, logIn } from '../support/session.ts';

describeWithPeers('a rule over time', ['chromium'], () => {
  it('is made and edited in the rule form, with a change in °F as a difference', async () => {
    const [node, browser] = await Promise.all([TestNode.start(), launchBrowser()]);
    onTestFinished(() => browser.close().finally(() => node.destroy()));
    await addDevices(node, { hive: {} });
    await node.cli('site set --units us');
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

    const field = (label: string) => page.getByRole('dialog').getByLabel(label, { exact: true });
    await page.goto(`${url}/alerts`);
    await click('New rule');
    await field('Is').selectOption('falling by');
    await field('Limit').pressSequentially('9');
    await field('Within').selectOption('3 hours');
    await shows('is falling by more than 9 °F in 3 h');
    await auditPage(page, 'falling by');
    await click('Create rule');
    await shows('is falling fast', 'main');
    expect(await rules()).toMatchObject([{ when: 'change(temperature, 3h) < -5' }]);

    await click(/^Edit /);
    expect(await field('Limit').inputValue()).toBe('9');
    await field('Is').selectOption('on average above');
    await field('Limit').pressSequentially('46.4');
    await field('Over').selectOption('10 minutes');
    await shows('is on average above 46.4 °F over 10 min');
    await click('Save rule');
    await expect.poll(rules).toMatchObject([{ when: 'mean(temperature, 10m) > 8' }]);
  });
});

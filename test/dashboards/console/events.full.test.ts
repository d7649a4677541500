import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../server/served-node.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { launchBrowser } from '../support/browser.ts';
import { auditPage } from '../support/page-audit.ts';
import { consoleUrlOf, logIn } from '../support/session.ts';

describeWithPeers('a button in the console', ['chromium'], () => {
  it('has marks instead of a value, and the rule form tries it on the past', async () => {
    const [node, browser] = await Promise.all([TestNode.start(), launchBrowser()]);
    onTestFinished(() => browser.close().finally(() => node.destroy()));
    const client = await connect(node, node.endpoints);
    for (const action of ['single', 'double', 'single'])
      await client.publishAsync('zigbee2mqtt/door', JSON.stringify({ action, battery: 90 }), { qos: 1 });
    await client.endAsync();
    const url = consoleUrlOf(node);
    const session = await logIn(node, { username: 'operator', password: node.endpoints.password });
    const [name = '', value = ''] = session.cookie.split('=');
    await browser.context.addCookies([{ name, value, url }]);
    const page = await browser.context.newPage();
    const textOf = (selector: string) => expect.poll(() => page.locator(selector).innerText(), { timeout: 25_000 });

    await page.goto(url);
    await textOf('article[data-key=door]').toContain('90');
    await textOf('article[data-key=door]').not.toContain('single');
    await page.goto(`${url}/devices/door`);
    await textOf('section[data-metric=action]').toContain('Last between');
    await auditPage(page, 'event');

    await page.goto(`${url}/alerts`);
    await page.getByRole('button', { name: 'New rule' }).last().click();
    await page.getByRole('dialog').getByText('Advanced').click();
    await page.getByRole('dialog').getByLabel('Condition', { exact: true }).fill('action == single');
    await textOf('dialog').toContain('In the last 30 days it would have fired 2 times');
  });
});

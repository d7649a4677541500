import { expect, it, onTestFinished } from 'vitest';
import { ask, newToken, waitingAt } from '../../gateway/features/enrolment/support.ts';
import { direct } from '../../gateway/features/tokens/support.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { launchBrowser } from '../support/browser.ts';
import { auditPage } from '../support/page-audit.ts';

describeWithPeers("the console's waiting Pis", ['chromium'], () => {
  it('are named, rejected and approved together', async () => {
    const node = await TestNode.start();
    onTestFinished(() => node.destroy());
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const { token } = await newToken(node, { devicesMax: 6, location: 'Greenhouse' });
    for (const nth of '1234') await ask(node, token, `10000000a3c91f2${nth}`);
    for (const secret of ['the secret of one Pi', 'the secret of its twin']) await ask(node, token, 'ff', secret);
    const page = await browser.context.newPage();
    const click = (name: string) => page.getByRole('button', { name, exact: true }).last().click();
    const submit = async (name: string) => {
      await page.getByRole('dialog').getByRole('button', { name, exact: true }).click();
      await page.getByRole('dialog').waitFor({ state: 'hidden' });
    };
    await page.goto(node.endpoints.console);
    await page.goto(new URL('/devices', page.url()).href);
    await page.getByText('claims the same serial number').first().waitFor();
    await auditPage(page, 'waiting pis');

    await click('Approve pi-10000000a3c91f21');
    await page.getByRole('textbox', { name: 'Name', exact: true }).fill('gh-1');
    await page.getByRole('textbox', { name: 'Label', exact: true }).fill('Tomatoes');
    await auditPage(page, 'approve pi');
    await submit('Approve');
    await click('Reject pi-10000000a3c91f22');
    await submit('Reject');
    await click('Approve 2 Pis');
    await submit('Approve');
    expect(await waitingAt(node)).toEqual(['pi-ff', 'pi-ff']);
    expect(Object.fromEntries((await direct(node, node.endpoints, 'GET /device-labels')).body.labels)).toEqual({
      'gh-1': { label: 'Tomatoes', location: 'Greenhouse' },
      'pi-10000000a3c91f23': { location: 'Greenhouse' },
      'pi-10000000a3c91f24': { location: 'Greenhouse' },
    });
  });
});

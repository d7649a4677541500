import { connectAsync } from 'mqtt';
import { expect, it, onTestFinished } from 'vitest';
import { TestNode } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { launchBrowser } from '../support/browser.ts';
import { auditPage } from '../support/page-audit.ts';

describeWithPeers("a device's page", ['chromium'], () => {
  it('shows the readings that it lost from memory, also after a rename', async () => {
    const node = await TestNode.start();
    onTestFinished(() => node.destroy());
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const { password } = await node.json('device add pi');
    const client = await connectAsync(`mqtt://127.0.0.1:${node.broker(0).port}`, { username: 'pi', password });
    await client.publishAsync('mesh/v1/home/pi/state', '{"temperature":4}', { qos: 1 });
    await client.publishAsync('mesh/v1/home/pi/gap', '{"cause":"SHIM_MEMORY_LOST","id":"a-1"}', { qos: 1 });
    await client.endAsync();
    const page = await browser.context.newPage();
    await page.goto(node.endpoints.console);
    await page.goto(new URL('/devices/pi', page.url()).href);
    await page.getByText('This device lost readings').waitFor();
    await auditPage(page, 'lost readings');
    await node.cli('device rename pi cellar');
    await page.goto(new URL('/devices/cellar', page.url()).href);
    await page.getByRole('link', { name: 'Review the loss' }).click();
    await page.getByRole('button', { name: 'Acknowledge all' }).waitFor();
    expect(await page.locator('main').innerText()).toContain('cellar lost readings');
  });
});

import { connectAsync } from 'mqtt';
import { expect, it, onTestFinished } from 'vitest';
import { fakePi } from '../../gateway/features/pi/fake-pi.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { launchBrowser } from '../support/browser.ts';
import { choose } from '../support/menus.ts';
import { auditPage } from '../support/page-audit.ts';

describeWithPeers("the console's form for a Pi", ['chromium', 'curl'], () => {
  it('gives a line that installs, and a flash command with Wi-Fi and sensors', async () => {
    const node = await TestNode.start();
    onTestFinished(() => node.destroy());
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const [page, pi] = [await browser.context.newPage(), fakePi()];
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
    const fill = (name: string, text: string) => page.getByRole('textbox', { name, exact: true }).fill(text);
    const code = (hasText: string) => page.locator('pre', { hasText });
    await page.goto(node.endpoints.console);
    await page.goto(new URL('/devices', page.url()).href);
    await page.getByRole('link', { name: 'Add a device', exact: true }).first().click();
    await click('Raspberry Pi');
    await fill('Name', 'Cellar');
    await fill('Sensors', 'bme999');
    await click('Add device');
    await page.getByText(/unknown sensor/i).waitFor();
    expect(await page.locator('form').last().innerText()).not.toContain('--sensors');
    await fill('Sensors', 'bme280');
    await page.getByLabel('Add a sensor').selectOption('ds18b20');
    await click('Add device');

    await page.getByText('Or prepare an SD card').click();
    await page.getByLabel('Network').selectOption('hidden');
    const ssid = `Ann's  "$HOME" Wi-Fi!`;
    await fill('Wi-Fi name', ssid);
    expect(await code('lattice flash').count()).toBe(0);
    await fill('Country', 'de');
    pi.write('bin/lattice', `#!/bin/sh\nprintf '%s|' "$@"`);
    expect(await pi.paste(await code('lattice flash').innerText())).toBe(
      `flash|IMAGE|CARD|--name|cellar|--sensors|bme280,ds18b20|--wifi-ssid|${ssid}|--wifi-country|DE|--wifi-hidden|`,
    );
    await page.getByText('Waiting for the first reading').waitFor();
    await auditPage(page, 'pi added');

    expect(await pi.paste(await code('curl').innerText())).toContain('Installed');
    expect(pi.read('boot/firmware/config.txt')).toContain('w1-gpio');
    const { brokers, username, password } = pi.config();
    const client = await connectAsync(brokers[0]!, { username, password, ca: pi.read('etc/lattice/ca.pem') });
    await client.publishAsync('mesh/v1/home/cellar/meta', '{"name":"cellar","manufacturer":"lattice-shim"}', {
      qos: 1,
    });
    await client.publishAsync('mesh/v1/home/cellar/state', '{"temperature":4}', { qos: 1 });
    await client.endAsync();
    await page.getByText('The first reading has arrived').waitFor();
    await page.getByRole('link', { name: 'Open Cellar' }).click();
    await choose(page, 'Actions', 'Install on a Pi');
    await click('Get the line');
    expect(await pi.paste(await code('pinnedpubkey').innerText())).toContain('Installed');
  });
});

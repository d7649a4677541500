import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { RELEASES } from '../../compatibility/releases.ts';
import { BOOT_CONFIG, sitePi } from '../../firmware-shim/setup/site-pi.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { releasedShim } from '../../support/released-shim.ts';
import { launchBrowser } from '../support/browser.ts';
import { openTab } from '../support/menus.ts';
import { auditPage } from '../support/page-audit.ts';

describeWithPeers("the console's card for a Pi's sensors and inputs", ['chromium'], () => {
  it('adds, removes, shows a refusal, and offers the reboot', async () => {
    const node = await TestNode.start();
    onTestFinished(() => node.destroy());
    const pi = await sitePi(node, 'shed');
    onTestFinished(pi.destroy);
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.context.newPage();
    const [card, dialog] = [page.locator('#setup'), page.getByRole('dialog')];
    const click = (name: string, within = card) => within.getByRole('button', { name, exact: true }).click();
    const add = async (kind: string, fields: Record<string, string>) => {
      await click('Add a sensor or input');
      await dialog.getByLabel('Kind').selectOption(kind);
      for (const [name, text] of Object.entries(fields))
        await dialog.getByRole('textbox', { name, exact: true }).fill(text);
      if (kind === 'command') await auditPage(page, 'pi add input');
      await click('Add', dialog);
    };
    await page.goto(node.endpoints.console);
    await page.goto(new URL('/devices/shed/settings', page.url()).href);
    await add('command', { Name: 'tank', 'Command line': 'echo 42', Columns: 'level', 'Read every': '5 seconds' });
    await add('sensor', { Sensors: 'dht22@17' });
    await card.getByText('needs a reboot').waitFor();
    expect(pi.read(BOOT_CONFIG)).toContain('gpiopin=17');
    await add('gpio output', { Name: 'fan', 'GPIO number': '17' });
    await card.getByText('refused. dht22@17 and fan both use GPIO 17').waitFor();
    await card.getByText('echo … every 5 s').waitFor();
    await auditPage(page, 'pi inputs', 'page');

    await page.goto(new URL('/devices/shed', page.url()).href);
    const problem = (name: string) => page.locator('#problems').getByRole('link', { name });
    await problem('A change of its sensors and inputs was refused.').waitFor();
    await auditPage(page, 'pi problems');
    await problem('The Pi needs a reboot').click();

    await click('Reboot');
    await click('Reboot', dialog);
    await eventually(() => expect(existsSync(`${pi.root}/run/lattice/reboot`)).toBe(true));
    await click('Remove tank');
    await click('Remove', dialog);
    await card.getByText('echo …').waitFor({ state: 'detached' });
    await problem('was refused').waitFor({ state: 'detached' });
  });

  it('shows a failed input on the first screen, and a refused setting with its reason', async () => {
    const node = await TestNode.start();
    onTestFinished(() => node.destroy());
    const pi = await sitePi(node, 'shed');
    onTestFinished(pi.destroy);
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.context.newPage();
    const script = `${pi.root}/tank.sh`;
    writeFileSync(script, 'echo level=42');
    await page.goto(node.endpoints.console);
    await page.goto(new URL('/devices/shed/settings', page.url()).href);
    await page.getByRole('button', { name: 'Add a sensor or input' }).click();
    await page.getByLabel('Kind').selectOption('command');
    for (const [name, text] of Object.entries({ Name: 'tank', 'Command line': `sh ${script}`, 'Read every': '1 s' }))
      await page.getByRole('textbox', { name, exact: true }).fill(text);
    await page.keyboard.press('Enter');
    await page.locator('#setup .badge[data-tone=ok]').waitFor();
    await page.locator('#setup').getByText('is being tested').waitFor({ state: 'detached' });
    writeFileSync(script, 'exit 3');
    await page.locator('#setup .badge[data-tone=bad]', { hasText: 'Failed' }).waitFor();

    await page.getByRole('button', { name: 'Edit shadow' }).click();
    const desired = page.getByLabel('Desired state');
    await desired.fill(JSON.stringify({ ...JSON.parse(await desired.inputValue()), intervalMs: 'soon' }));
    await page.getByRole('button', { name: 'Save' }).click();
    await page.locator('#shadow tr', { hasText: /^intervalMs.*soon.*Refused \S/ }).waitFor();
    expect(await page.locator('#shadow').innerText()).not.toMatch(/Not applied yet|[{}]/);
    await auditPage(page, 'pi settings', 'page');

    await openTab(page, 'Readings');
    await page.locator('#problems', { hasText: /Failed Input tank: / }).waitFor();
    await expect.poll(() => page.locator('.chart h3').allTextContents()).toEqual(['Level']);
    await auditPage(page, 'pi readings', 'page');
    await openTab(page, 'Diagnostics');
    await page.locator('.chart[data-metric=tank_status] canvas').waitFor();
    await auditPage(page, 'pi diagnostics', 'page');
  });

  it('makes no failing request for a shim without updates, one of 0.6.0, or one that is offline', async () => {
    const node = await TestNode.start();
    onTestFinished(() => node.destroy());
    const released = readFileSync(releasedShim(RELEASES['0.6.0'] as string), 'utf8');
    const pis = [await sitePi(node, 'fixed', { updates: undefined }), await sitePi(node, 'old', {}, released)];
    for (const pi of pis) onTestFinished(pi.destroy);
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.context.newPage();
    const open = (name: string) => page.goto(new URL(`/devices/${name}`, page.url()).href);
    await page.goto(node.endpoints.console);
    const failed: string[] = [];
    page.on('response', (each) => /\/(setup|logs)\b/.test(each.url()) && !each.ok() && failed.push(each.url()));
    await open('old/settings');
    await page.locator('#setup').getByText('update it with').waitFor();
    await openTab(page, 'Diagnostics');
    await page.getByRole('log').getByText('connected').waitFor();
    await open('fixed/settings');
    await page.locator('#shadow').waitFor();
    expect(await page.locator('#setup').count()).toBe(0);
    await openTab(page, 'Diagnostics');
    await page.getByRole('log').getByText('connected').waitFor();
    await pis[0].stop();
    await page.locator('#log').getByText('The Pi is offline').waitFor();
    expect([failed, await page.getByRole('log').textContent()]).toEqual([[], expect.stringContaining('connected')]);
  });
});

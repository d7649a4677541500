import { expect, it, onTestFinished } from 'vitest';
import { addDevices } from '../../gateway/features/uses/site.ts';
import { startSite } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { launchBrowser } from '../support/browser.ts';
import { choose } from '../support/menus.ts';
import { consoleUrlOf, loginLinkOf } from '../support/session.ts';

describeWithPeers('locations in the console', ['chromium'], () => {
  it('warns before a move or removal, and merges only after a confirmation', async () => {
    const browser = await launchBrowser();
    onTestFinished(browser.close);
    const { node } = await startSite();
    await addDevices(node, { fridge: { location: 'Cellar' }, vent: { location: 'Barn' } });
    await node.cli('user add ada --role staff --location Cellar');
    const page = await browser.context.newPage();
    await page.setViewportSize({ width: 375, height: 740 });
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
    const shows = (text: string) => page.getByText(text).waitFor();
    await page.goto(loginLinkOf(node));
    await page.goto(`${consoleUrlOf(node)}/devices/fridge/settings`);
    await shows('Used by user ada.');
    await choose(page, 'Actions', 'Remove');
    await shows('Left with nothing by this change: user ada.');
    await click('Cancel');
    await choose(page, 'Actions', 'Label and location');
    await page.getByLabel('Location', { exact: true }).fill('Barn');
    await shows('Left with nothing by this change: user ada.');

    expect(await page.getByRole('dialog').evaluate((box) => box.scrollWidth - box.clientWidth)).toBe(0);
    await page.goto(`${consoleUrlOf(node)}/settings`);
    await click('Rename Cellar');
    await page.getByLabel('New name').fill('Barn');
    await click('Rename');
    await shows('A merge may add devices to: user ada.');
    await click('Rename');
    await shows('Choose another name, or confirm the merge.');
    await page.getByLabel('Merge them').check();
    await click('Rename');
    await page.locator('tr', { hasText: /^ada.*Barn/ }).waitFor();
    expect(await node.json('location list')).toEqual({
      locations: [{ name: 'Barn', devices: 2, usedBy: ['user ada'] }],
    });

    // A form that was open during a rename does not save the old name.
    await node.cli('alert add warm --location Barn --when', 'temperature > 50');
    await page.goto(`${consoleUrlOf(node)}/alerts`);
    await page.locator('tr', { hasText: 'warm' }).getByRole('button', { name: 'Edit' }).click();
    await node.cli('location rename Barn Loft');
    await click('Save rule');
    await shows('Someone else has changed');
    expect(await node.cli('location list')).toMatch(/Loft +2 +alert rule warm/);
    await click('Cancel');

    // Nor does it undo another person's edit, and it keeps what the user has entered. A silence is no edit.
    const limit = page.getByRole('dialog').getByLabel('Limit');
    const typeLimit = async (text: string) => {
      await page.reload();
      await page.locator('tr', { hasText: 'warm' }).getByRole('button', { name: 'Edit' }).click();
      await limit.fill(text);
    };
    const saved = async () => (await node.json('alert list')).rules.find(({ name }) => name === 'warm');
    await typeLimit('60');
    await node.cli('alert edit warm --for 10m');
    await click('Save rule');
    await shows('Someone else has changed');
    expect(await limit.inputValue()).toBe('60');
    expect(await saved()).toMatchObject({ when: 'temperature > 50', forMs: 600_000 });
    await typeLimit('70');
    await node.cli('alert silence warm --for 1h');
    await click('Save rule');
    await page.getByRole('dialog').waitFor({ state: 'hidden' });
    expect(await saved()).toMatchObject({ when: 'temperature > 70', forMs: 600_000 });
  });
});

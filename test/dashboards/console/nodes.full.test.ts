import { hostname } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { TestNode } from '../../support/in-process/index.ts';
import { TestMesh } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { launchBrowser } from '../support/browser.ts';
import { auditPage } from '../support/page-audit.ts';
import { consoleUrlOf, loginLinkOf } from '../support/session.ts';

describeWithPeers('nodes in the browser', ['chromium'], () => {
  it('explains that a mesh of `lattice up` has none', async () => {
    const mesh = await TestMesh.start('--brokers', '1', '--gateways', '1', '--devices', '0');
    onTestFinished(() => mesh.destroy());
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.context.newPage();
    await page.goto(loginLinkOf(mesh));
    await page.goto(`${consoleUrlOf(mesh)}/cluster/nodes`);
    await page.getByText('Machines cannot be added here').waitFor();
    expect(await page.getByRole('button', { name: 'Add a node' }).count()).toBe(0);
  });

  it('adds a node, replaces the dead leader, and removes two dead nodes of three', async () => {
    const start = async (...args: string[]): Promise<TestNode> => {
      const node = await TestNode.start(...args);
      onTestFinished(() => node.destroy());
      return node;
    };
    const first = await start();
    await first.cli('alert add machines --for 5s --when', 'node down');
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.context.newPage();
    const dialog = page.getByRole('dialog');
    const row = (name: string) => page.locator(`tr[data-key="${name}"]`);
    const press = (name: string, within = page.locator('body')) =>
      within.getByRole('button', { name, exact: true }).click();
    const audit = (name: string) => auditPage(page, `nodes ${name}`, 'window', true);
    const confirm = async (label: string, password = first.endpoints.password): Promise<void> => {
      await page.getByLabel('Your password').fill(password);
      await press(label, dialog);
    };
    const join = async (name: string): Promise<TestNode> => {
      await confirm('Show the command');
      const command = await dialog.locator('pre').innerText();
      await audit(name);
      const node = await start(...command.split(' ').slice(2));
      await dialog.getByText(`(${name}) has joined`).waitFor();
      await press('Close', dialog);
      return node;
    };

    await page.goto(loginLinkOf(first));
    await page.goto(`${consoleUrlOf(first)}/cluster/nodes`);
    await press('Add a node');
    await dialog.getByText('Other machines cannot reach this one').waitFor();
    await confirm('Show the command', 'wrong');
    await dialog.getByText('The password is not').waitFor();
    await audit('password');
    const second = await join('node-2');
    await press('Remove', row('node-1'));
    await dialog.getByText('It serves this page').waitFor();
    await audit('running');

    await first.interrupt();
    await page.goto(loginLinkOf(second));
    await page.locator('#attention').getByText('Until then').waitFor();
    await page.locator('#state').getByText('alert firing').first().waitFor();
    await audit('home');
    expect(await page.locator('#attention').innerText()).not.toMatch(/broker-1|gateway-/);
    await page.locator('#attention').getByText(`${hostname()} (node-1) is down`).click();
    await row('node-1').getByText('Check its power').waitFor();
    await audit('list');
    await page.getByRole('link', { name: 'Components' }).click();
    await page.locator('#nodes').getByText('(node-1)').waitFor();
    expect(await page.locator('#nodes tbody').innerText()).not.toContain('gateway-1');
    await page.goBack();
    await press('Replace', row('node-1'));
    const third = await join('node-3');
    await row('node-1').waitFor({ state: 'detached' });

    await press('Add a node');
    const fourth = await join('node-4');
    await Promise.all([third.interrupt(), fourth.interrupt()]);
    await press('Remove', row('node-3'));
    await dialog.getByLabel('Also remove').waitFor();
    await confirm('Remove');
    await dialog.getByText('remove all nodes but one').waitFor();
    await dialog.getByLabel('Also remove').check();
    await confirm('Remove');
    await dialog.getByText("the remaining node's copy").waitFor();
    await audit('risks');
    await confirm('Remove anyway');
    await dialog.getByText('Removed.').waitFor();
    expect((await second.json('node list')).nodes).toMatchObject([{ name: 'node-2' }]);
    await page.goto(`${consoleUrlOf(second)}/cluster/audit-log`);
    await page.getByRole('row', { name: /token\.create.*replace: node-1/ }).waitFor();
  });
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import mqtt, { type MqttClient } from 'mqtt';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { meshTopic } from '../../../core/protocol/index.ts';
import { rows } from '../../compatibility/serve-scenario.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { lattice } from '../../support/mesh.ts';
import { patiently } from '../../support/patiently.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { choose, openTab } from '../support/menus.ts';
import { auditPage } from '../support/page-audit.ts';
import { loginLinkOf } from '../support/session.ts';

const HOUR_MS = 3_600_000;

describeWithPeers('kinds of meter, on the command line and in the console', ['chromium'], () => {
  let mesh: TestNode;
  let client: MqttClient;
  let browser: Browser;
  let page: Page;
  const startMs = Date.now() - 100 * HOUR_MS;

  const run = async (...args: string[]): Promise<string> => {
    const { stdout, stderr } = await lattice(...args, '--data', mesh.dataDir);
    return stdout + stderr;
  };
  const table = (device: string): Promise<string> => run('data', 'consumption', '--device', device);
  const publish = (device: string, hour: number, values: object) =>
    client.publishAsync(
      meshTopic(mesh.endpoints.site, device, 'state'),
      JSON.stringify({ ts: startMs + hour * HOUR_MS, ...values }),
      { qos: 1 },
    );
  const chart = (metric: string) => page.locator(`section[data-metric=${metric}]`);
  const visit = (device: string) => page.goto(new URL(`/devices/${device}`, mesh.endpoints.console).href);

  beforeAll(async () => {
    mesh = await TestNode.start();
    const { username, password } = mesh.endpoints;
    client = await mqtt.connectAsync({ host: mesh.broker(0).host, port: mesh.broker(0).port, username, password });
    browser = await launchBrowser();
    page = await browser.context.newPage();
    await page.goto(loginLinkOf(mesh));
  });

  afterAll(async () => {
    await browser?.close();
    await client?.endAsync(true);
    await mesh?.destroy();
  });

  it('shows a declared net meter, a glitch, and no figure for a wrong guess', async () => {
    for (let [hour, grid] = [0, 900]; hour <= 96; grid += hour++ % 24 < 16 ? 1 : -0.5) {
      const energy = hour === 40 || hour === 41 ? 9_999 : 110 + hour;
      await publish('house', hour, {
        grid,
        energy,
        rain: (hour % 2) / 5,
        $declare: { roles: { grid: 'net' }, units: { grid: 'kWh' } },
      });
    }
    await patiently(async () =>
      expect(await table('house')).toMatch(
        /glitch.*Total +96\n.*IMPORT +EXPORT +NET.*Total +64 +16 +48\n.*\? +unknown-kind.*metric set house rain --kind/s,
      ),
    );
    await visit('house');
    await chart('grid').getByText('Imported 64 kWh, exported 16 kWh').waitFor();
    await chart('energy').getByText('wrong readings were skipped').waitFor();
    await chart('rain').getByText('choose their kind of number').waitFor();
    await chart('rain').scrollIntoViewIfNeeded();
    await auditPage(page, 'meters');
    await run('metric', 'set', 'house', 'rain', '--kind', 'amount');
    await chart('rain').getByText('total 9.6 mm').waitFor();
  });

  it('does not count a backfill across a new offset', async () => {
    for (const hour of [0, 1, 2]) await publish('well', hour, { energy: 500 + hour });
    await patiently(async () =>
      expect(await run('metric', 'set', 'well', 'energy', '--offset', '3')).toContain('offset 3'),
    );
    for (const hour of [3, 4, 5]) await publish('well', hour, { energy: 500 + hour });
    await patiently(async () => expect(await table('well')).toMatch(/Total +5\n/));
  });

  it('takes the kind of an imported metric from the console', async () => {
    const file = join(mesh.dataDir, 'utility.csv');
    const rows = Array.from(
      { length: 48 },
      (_, hour) => `${new Date(startMs + hour * HOUR_MS).toISOString()},${[0.1, 0.9, 0.5][hour % 3]}`,
    );
    writeFileSync(file, ['Time,Energy (kWh)', ...rows].join('\n'));
    await run('store', 'import', file, '--device', 'utility');
    await run('metric', 'clear', 'utility', 'energy');
    await eventually(async () => {
      await visit('utility/settings');
      await page.getByRole('button', { name: 'Adjust energy' }).click({ timeout: 5_000 });
    });
    await page.getByLabel('Kind of number').selectOption('amount');
    await auditPage(page, 'kind');
    await page.getByRole('button', { name: 'Save' }).click();
    await openTab(page, 'Readings');
    await chart('energy').getByText('total 24 kWh').waitFor();
    expect(await table('utility')).toMatch(/Total +24\n/);
  });

  it('updates the stored consumption after a change of kind, a rename and a deletion', async () => {
    const stored = async (device: string) =>
      (await rows(mesh, `SELECT sum(amount) FROM "1h".lattice_consumption WHERE device = '${device}'`))[0]?.[1];
    await expect.poll(() => stored('utility')).toBeCloseTo(24);
    await run('device', 'rename', 'well', 'pump');
    await expect.poll(() => stored('pump')).toBeCloseTo(5);
    await expect.poll(() => stored('well')).toBeUndefined();
    await run('data', 'delete', '--device', 'utility', '--above', '0.8', '--metric', 'energy', '--yes');
    await expect.poll(() => stored('utility')).toBeCloseTo(9.6);
  });

  it('labels, pins and removes an imported device, and shows its unit', async () => {
    const file = join(mesh.dataDir, 'pond.csv');
    writeFileSync(file, `Time,Depth\n${new Date(startMs).toISOString()},7 cm`);
    await run('store', 'import', file);
    const press = (name: string | RegExp) => page.getByRole('button', { name }).last().click();
    await visit('pond/settings');
    await press('Adjust Depth');
    await page.getByRole('dialog').getByLabel('Label').fill('Water level');
    await press('Save');
    await openTab(page, 'Readings');
    await choose(page, 'Actions for Water level', /^Pin chart/);
    await page.getByRole('dialog').getByRole('textbox').fill('Garden');
    await press(/^Pin$/);
    await page.getByText('Pinned').waitFor();
    await visit('');
    await page.getByRole('row', { name: /pond.*7.*cm/ }).waitFor();
    await visit('pond');
    await choose(page, 'Actions', 'Remove');
    await page
      .getByRole('dialog')
      .getByRole('button', { name: /^Remove/ })
      .click();
    await page.waitForURL('**/devices');
    expect(await run('device', 'list')).not.toContain('pond');
  });
});

/* Retakes the README's pictures from a new demo: node test/dashboards/screenshot.ts */
import { join } from 'node:path';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { AUTOMATIONS } from '../../core/operations/automations.ts';
import { eventually } from '../support/eventually.ts';
import { ROOT, TestMesh } from '../support/mesh.ts';
import { launchBrowser } from './support/browser.ts';
import { openPage } from './support/menus.ts';
import { loginLinkOf } from './support/session.ts';

await using cleanup = new AsyncDisposableStack();
const mesh = cleanup.adopt(await TestMesh.prepare(), (started) => started.destroy());
await mesh.up();
await eventually(
  async () => {
    const { automations } = await callGateways(mesh.endpoints, AUTOMATIONS.view);
    if (automations[0]?.reported === undefined) throw new Error("The demo's farm is not running.");
  },
  120_000,
  500,
);
const { context } = cleanup.adopt(await launchBrowser({ reducedMotion: 'no-preference' }), (browser) =>
  browser.close(),
);
const page = await context.newPage();
await page.goto(loginLinkOf(mesh));
await page.locator('article', { hasText: 'Tomato bed' }).getByText('24 h').waitFor();
await page.locator('article', { hasText: /Roof fan.*\d\s*kWh/s }).waitFor();
await page.screenshot({ path: join(ROOT, 'dashboards/console/screenshot.png') });

await openPage(page, 'System');
await page.getByRole('button', { name: 'Kill the leader' }).click();
await page.locator('#faults').getByText('Shards:').waitFor();
await page.getByText('2 of 3 gateways').waitFor();
// Lets the panels catch up with the election.
await page.waitForTimeout(3_000);
await page.locator('.card:has(#map)').evaluate((map) => scrollBy(0, map.getBoundingClientRect().top - 66));
await page.screenshot({ path: join(ROOT, 'dashboards/console/mesh.png') });

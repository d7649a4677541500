import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { callSite } from '../../../cli/clients/gateway-api.ts';
import { gatewayRequest } from '../../../core/clients/gateway-client/index.ts';
import { AUTOMATIONS } from '../../../core/operations/automations.ts';
import { SETTINGS } from '../../../core/operations/settings.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { VERSION } from '../../../core/version.ts';
import { connect, json, kill, storedLevels } from '../../server/served-node.ts';
import { lattice, TestMesh } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { WebhookReceiver } from '../../support/webhook.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { consoleUrlOf, loginLinkOf } from '../support/session.ts';

const POLL = { timeout: 60_000, interval: 100 };
const DAY_MS = 86_400_000;

describeWithPeers("a site's settings", ['chromium'], () => {
  let mesh: TestMesh;
  let browser: Browser;
  const run = (line: string) => lattice(...line.split(' '), '--data', mesh.dataDir);

  beforeAll(async () => {
    mesh = await TestMesh.prepare();
    mesh.command = 'serve';
    [, browser] = await Promise.all([mesh.up(), launchBrowser()]);
    const lines = [1, 40, 50].flatMap((days) => [
      `reading,site=home,device=tank level=${days},tq="sync" ${Date.now() - days * DAY_MS}`,
      `lattice_store,site=home bytes=${(60 - days) * 1e9}i ${Date.now() - days * DAY_MS}`,
    ]);
    const request = { account: mesh.endpoints, method: 'POST', body: Buffer.from(lines.join('\n')) };
    await gatewayRequest(`${mesh.endpoints.store.url}/write?db=lattice&precision=ms`, request);
  });

  afterAll(async () => {
    await browser?.close();
    await mesh?.destroy();
  });

  it('delete readings only after a preview and a confirmation', async () => {
    const preview = expect.stringContaining('2 values of 1 device');
    expect(await run('site set --retention 30d')).toMatchObject({ code: 4, stderr: preview });
    const page = await browser.context.newPage();
    const text = () => page.locator('main').innerText();
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
    await page.goto(loginLinkOf(mesh));
    await page.goto(`${consoleUrlOf(mesh)}/settings`);
    await expect.poll(text, POLL).toMatch(new RegExp(`forever.*${VERSION}.*full `, 's'));
    const phone = await WebhookReceiver.start();
    onTestFinished(() => phone.stop());
    await run(`alert contact add owner --webhook ${phone.url}`);
    await click('Change settings');
    await page.getByLabel('Problems go to').selectOption('owner');
    await page.getByLabel('Time zone').selectOption('Asia/Tokyo');
    await page.getByLabel('Retention').fill('6 months');
    await click('Save');
    await expect.poll(text, POLL).toContain('Retention must be from 1 to 36500 days');
    await page.getByLabel('Retention').fill('30');
    await page.getByLabel('Public URL').fill('https://Farm.example/lattice/');
    await click('Save');
    await expect.poll(text, POLL).toEqual(preview);
    expect(await storedLevels(mesh)).toEqual([1, 40, 50]);
    await click('Delete and save');
    await expect.poll(text, POLL).toMatch(/30 days.*https:\/\/farm.example\/lattice\s.*owner/s);
    await expect.poll(() => storedLevels(mesh), POLL).toEqual([1]);
    expect((await queryStore(mesh.endpoints, 'SELECT level_max FROM "1h".reading'))[0]?.values).toHaveLength(3);
    await run('site set --notify default');
    await page.close();
  });

  it('apply a time zone without a restart', async () => {
    const site = { data: mesh.dataDir };
    await callSite(site, SETTINGS.set, { body: { timeZone: 'Asia/Dubai' } });
    expect(await callSite(site, AUTOMATIONS.view)).toMatchObject({ timeZone: 'Asia/Dubai' });
    const day = new Date(Date.now() - 2 * DAY_MS).toISOString().slice(0, 10);
    const [topic, payload] = ['mesh/v1/home/pump/state', `{"ts":"${day}T12:00:00","flow":3}`];
    const client = await connect(mesh, mesh.endpoints);
    await client.publishAsync(topic, payload, { qos: 1 });
    await client.endAsync();
    await expect.poll(() => queryStore(mesh.endpoints, 'SELECT flow FROM reading'), POLL).toHaveLength(1);
    expect((await run('data export --device pump --from 7d')).stdout).toContain(
      `${day} 12:00:00,pump,flow,3,,${day}T08:00:00`,
    );
    expect((await run(`decode ${topic} ${payload}`)).stdout).toContain(`${day}T08:00:00`);
  });

  it('survive a kill, and yield to the retention of settings.yaml, but not to its zone', async () => {
    await json(mesh, 'site set --retention forever');
    await kill(mesh);
    mesh.configure({ gateway: { timeZone: 'Europe/Oslo' }, store: { retention: { durationHours: 2_400 } } });
    await mesh.up();
    const { stdout } = await run('site show');
    expect(stdout).toMatch(
      /Time zone +Asia\/Dubai.*Retention +100 days.*farm.example.*settings.yaml.*saved value, forever/s,
    );
    expect(await run('site set --retention 5y')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('store.retention.durationHours'),
    });
  });
});

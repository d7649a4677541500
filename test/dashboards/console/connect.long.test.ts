import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import mqtt from 'mqtt';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { meshTopic } from '../../../core/protocol/index.ts';
import { commandBrokerUrl } from '../../../core/site/local-mesh/index.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { ROOT, run, TestMesh } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { startInfluxd } from '../support/influxd.ts';
import { openPage } from '../support/menus.ts';
import { logIn } from '../support/session.ts';

type Login = { username: string; password: string };

const PROGRAMS = [
  ['mosquitto_sub', 'sh', 'readings.sh'],
  ['Node.js', process.execPath, 'readings.mjs'],
  ['Python', '/usr/bin/python3', 'readings.py'],
] as const;
const PEERS = ['chromium', 'mosquitto_sub', 'curl', 'influxd', '/usr/lib/python3/dist-packages/paho'] as const;

describeWithPeers('the Connect page', PEERS, () => {
  let browser: Browser;
  let page: Page;
  let cwd: string;
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const linesOf = async (card: string) => String(await page.locator(`${card} pre`).first().textContent());

  beforeAll(async () => {
    cwd = mkdtempSync(join(tmpdir(), 'lattice-connect-'));
    symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'));
    browser = await launchBrowser({ ignoreHTTPSErrors: true });
    page = await browser.context.newPage();
  });

  afterAll(async () => {
    await browser?.close();
    rmSync(cwd, { recursive: true, force: true });
  });

  /** Starts a site whose freezer keeps reporting. */
  async function start(mesh: TestMesh, ...args: string[]): Promise<TestMesh> {
    onTestFinished(() => mesh.destroy());
    await mesh.up(...args);
    const { username, password, site, ca = '' } = mesh.endpoints;
    const client = await mqtt.connectAsync(commandBrokerUrl(mesh.broker(0)), { username, password, ca });
    const timer = setInterval(() => client.publish(meshTopic(site, 'freezer', 'state'), '{"temperature":-18.5}'), 200);
    onTestFinished(async () => {
      clearInterval(timer);
      await Promise.all([page.goto('about:blank'), client.endAsync(true)]);
    });
    return mesh;
  }

  async function fill({ username, password }: Login): Promise<void> {
    await page.getByRole('textbox', { name: 'Username' }).fill(username);
    await page.getByRole('textbox', { name: 'Password' }).fill(password);
  }

  async function open({ endpoints }: TestMesh, user?: Login): Promise<void> {
    await page.goto(user ? new URL('/login', endpoints.console).href : endpoints.console);
    if (user) await fill(user).then(() => page.keyboard.press('Enter'));
    await openPage(page, 'Connect');
    await page.locator('#grafana').waitFor();
  }

  async function download(name: string): Promise<string> {
    const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('link', { name }).click()]);
    const path = join(cwd, file.suggestedFilename());
    await file.saveAs(path);
    return readFileSync(path, 'utf8');
  }

  async function expectReadings(): Promise<void> {
    for (const [name, program, file] of PROGRAMS) {
      await button(name).click();
      writeFileSync(join(cwd, file), (program === 'sh' ? 'exec ' : '') + (await linesOf('#subscribe')));
      const child = spawn(program, [file], { cwd });
      let output = '';
      for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
      await eventually(() => expect(output).toMatch(/\$readings\/\S+\/freezer .*-18\.5/s)).finally(() => child.kill());
    }
  }

  /** Sends a request with only what the data source's fields say. Returns the body, then the status. */
  async function askStore(path: string, body: string): Promise<string> {
    const [labels, values] = await Promise.all(
      ['dt', 'dd code'].map((each) => page.locator(`#grafana ${each}`).allTextContents()),
    );
    const field = (label: string) => values![labels!.indexOf(label)] ?? '';
    const args = [
      '-sw',
      '%{http_code}',
      '-X',
      field('HTTP method'),
      '-d',
      body,
      `${field('URL')}${path}?db=${field('Database')}`,
    ];
    if (field('User')) args.push('-u', `${field('User')}:${field('Password')}`);
    if (field('URL').startsWith('https:')) {
      writeFileSync(join(cwd, 'store.pem'), await linesOf('#grafana details'));
      args.push('--cacert', 'store.pem');
    }
    return (await run('curl', args, undefined, { cwd })).stdout;
  }

  const expectStored = () =>
    eventually(async () =>
      expect(await askStore('/query', 'q=SELECT last(temperature) FROM reading')).toContain('-18.5'),
    );

  it('gives the login link of `up` working commands, but no password, path or account [full]', async () => {
    const mesh = await start(await TestMesh.prepare(), '--no-demo', '--brokers', '1', '--gateways', '1');
    await open(mesh);
    const { body } = await (await logIn(mesh)).send('GET', '/api/connect');
    for (const { password } of [mesh.endpoints, mesh.endpoints.reader!])
      expect(JSON.stringify(body)).not.toContain(password);
    for (const path of [mesh.dataDir, ROOT]) expect(JSON.stringify(body)).not.toContain(path);
    const commandOf = async (card: string) => (await linesOf(card)).replace(/DIR$/, mesh.dataDir);
    expect(await button('New account').count()).toBe(0);
    const added = await run('sh', ['-c', `${await commandOf('#login')} --json`]);
    await fill(JSON.parse(added.stdout));
    await expectReadings();
    await expectStored();
    expect(await run('sh', ['-c', await commandOf('#simulate')])).toMatchObject({ code: 0 });
  });

  it('creates an account that reads but cannot write, on a site that requires TLS', async () => {
    const node = await TestNode.prepare();
    node.configure({ tls: { required: true } });
    await open(await start(node), node.endpoints);
    await button('New account').click();
    await page.getByRole('dialog').getByRole('textbox').fill('grafana');
    await button('Create').click();
    await page.getByText('Copy the password now').waitFor();
    await download('ca.pem');
    const publish = (await linesOf('#subscribe')).replace('_sub', '_pub').replace(/ -t .*/, ' -V 5 -q 1 -t a -m 1');
    await expectReadings();
    await expectStored();
    expect(await askStore('/write', 'reading temperature=1')).toMatch(/403$/);
    expect((await run('sh', ['-c', publish], undefined, { cwd })).stderr).toMatch(/not authorized/i);
  });

  it("quotes a scoped user's password for another node's broker, and hides the rest of the site [full]", async () => {
    const node = await start(await TestNode.prepare());
    const other = await TestNode.start('--join', (await node.json('token create')).token);
    onTestFinished(() => other.destroy());
    const { username, password: current } = await node.json('user add cook --device freezer');
    const password = `it's "$HOME" \\n \`é\` !`;
    const session = await eventually(() => logIn(node, { username, password: current }));
    await session.send('POST', '/api/account/password', { current, password });
    await eventually(() => Promise.all([node, other].map((each) => logIn(each, { username, password }))));
    await open(node, { username, password });
    await page.getByRole('textbox', { name: 'Password' }).fill(password);
    await page.getByLabel('Address').selectOption(`mqtt://127.0.0.1:${other.broker(0).port}`);
    await expectReadings();
    await expectStored();
    expect(await page.locator('#clients, #simulate').count()).toBe(0);
    expect(await page.locator('#grafana a[download]').count()).toBe(3);
    expect(await download('Fleet')).toContain('lattice_value');
  });

  it('points at an external store, with dashboards that ask for their data source', async () => {
    const influxd = await startInfluxd('farm');
    onTestFinished(() => influxd.stop());
    await open(await start(await TestNode.prepare(), '--store', influxd.url, '--store-database', 'farm'));
    await expectStored();
    expect(await page.locator('#grafana dt').allTextContents()).not.toContain('Password');
    const text = await download('Fleet');
    const { __inputs: inputs, templating } = JSON.parse(text);
    expect(inputs).toMatchObject([{ type: 'datasource', pluginId: 'influxdb' }]);
    expect(templating.list[0]).toMatchObject({ type: 'datasource', current: { value: `\${${inputs[0].name}}` } });
    expect(text).not.toMatch(/lattice-store|lattice_value/);
  });
});

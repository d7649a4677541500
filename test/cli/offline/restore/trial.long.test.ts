import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { banner } from '../../../../cli/views/banner.ts';
import { checkJsonVersion } from '../../../../core/base/files/index.ts';
import { gatewayRequest } from '../../../../core/clients/gateway-client/index.ts';
import { loadSettings, saveEngines } from '../../../../core/site/local-mesh/index.ts';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import { isTrialFolder, TRIAL_NOTICE } from '../../../../core/site/trial/index.ts';
import { markTrial } from '../../../../server/backup/restore/rebuild.ts';
import { launchBrowser } from '../../../dashboards/support/browser.ts';
import { consoleUrlOf, loginLinkOf } from '../../../dashboards/support/session.ts';
import { mqttLogin } from '../../../server/served-node.ts';
import { TestCommand } from '../../../support/in-process/index.ts';
import { lattice, TestMesh } from '../../../support/mesh.ts';
import { MODBUS_PEERS, type ModbusServer, startModbusServer } from '../../../support/modbus.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';

const POLL = { timeout: 300_000, interval: 250 };

/** The sandbox covers a whole process, so each site has its own. All use the same folder and ports, one after another. */
describeWithPeers('a copy of a site with a heater', [...MODBUS_PEERS, 'chromium'], () => {
  let node: TestMesh;
  let heater: ModbusServer;
  let [alarms, heartbeat, output] = [] as unknown as [WebhookReceiver, WebhookReceiver, WebhookReceiver];
  let sensor: { username: string; password: string };
  let [folder, drive, uploadUrl, bridged] = ['', '', '', 0];
  const cloud = createServer((socket) => void (++bridged && socket.destroy()));
  const attempt = (line: string) => lattice(...line.split(' '), '--data', node.dataDir);
  const traffic = async () => ({
    modbus: await heater.connections(),
    alarms: alarms.requests.length,
    heartbeat: heartbeat.requests.length,
    output: output.requests.length,
    bridged,
  });
  /** The responses to a device, a program with the operator's password, an upload and a write to the store. */
  const senders = async () => {
    const write = { account: node.endpoints, method: 'POST', body: Buffer.from('other value=1') };
    return [
      await mqttLogin(node, sensor),
      await mqttLogin(node, node.endpoints),
      (await fetch(`${uploadUrl}?level=1`)).status,
      (await gatewayRequest(`${node.endpoints.store.url}/write?db=lattice`, write)).status,
    ];
  };
  const wipe = async () => {
    await node.interrupt();
    rmSync(node.dataDir, { recursive: true });
    await heater.set({ 1: { coil: { 0: [1] } } });
    return traffic();
  };
  const report = (temperature: number) => node.cli('pub mesh/v1/home/bed/state', JSON.stringify({ temperature }));

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'lattice-trial-'));
    drive = join(folder, 'drive');
    heater = await startModbusServer({ 1: { coil: { 0: [0] } } });
    [alarms, heartbeat, output] = [
      await WebhookReceiver.start(),
      await WebhookReceiver.start(),
      await WebhookReceiver.start(),
    ];
    output.respond = (response) => void response.writeHead(204).end();
    await once(cloud.listen(0, '127.0.0.1'), 'listening');
    node = Object.assign(await TestMesh.prepare(), { command: 'serve' as const });
    const url = `mqtt://127.0.0.1:${(cloud.address() as AddressInfo).port}`;
    node.configure({
      broker: { bridges: [{ id: 'cloud', url, routes: [{ direction: 'out', filter: 'cloud/#' }] }] },
      gateway: { copies: [{ driver: 'line-protocol', url: output.url }] },
    });
    await node.up();
    writeFileSync(`${folder}/map.yaml`, 'registers: [{ name: relay, coil: 0, writable: true }]');
    await node.cli(`device add heater --modbus ${heater.url()} --map ${folder}/map.yaml --every 1s`);
    sensor = await node.json('device add bed');
    uploadUrl = /http:\S+\/in\/[\w.~-]+/.exec(await node.cli('device add logger --kind http'))?.[0] as string;
    await report(2);
    await vi.waitFor(() => node.cli('automation add heat --when temperature<5 --device bed --switch heater'), POLL);
    await node.cli('alert add hot --when temperature>30 --device bed --webhook', alarms.url);
    await node.cli('alert heartbeat set --every 10s', heartbeat.url);
    await vi.waitFor(async () => expect(await report(2).then(() => heater.get(1, 'coil', 0))).toEqual([1]), POLL);
    await node.cli('backups --schedule daily --kind files');
    await node.cli('backup --snapshot', drive);
  });

  afterAll(async () => {
    await node?.destroy();
    await Promise.all([heater, alarms, heartbeat, output].map((each) => each?.stop()));
    cloud.close();
    rmSync(folder, { recursive: true, force: true });
  });

  it('reaches nothing and accepts no readings as a trial, also after a restart', async () => {
    const before = await wipe();
    expect(await node.cli('restore --trial', drive)).toContain(TRIAL_NOTICE);
    expect((await attempt(`up --port-base ${node.portBase}`)).stderr).toContain('TRIAL_COPY');
    for (const _start of [1, 2]) {
      await node.up();
      expect(JSON.stringify(await queryStore(node.endpoints, 'SELECT temperature FROM reading'))).toContain(',2]');
      await report(40);
      // Waits until each feature has tried.
      for (const line of ['device show heater', 'alert heartbeat show', 'alert test hot'])
        await expect.poll(async () => JSON.stringify(await attempt(line)), POLL).toMatch(/trial.copy/i);
      expect(await senders()).toEqual([3, 3, 503, 503]);
      expect((await fetch(`${node.endpoints.gateways[0]?.http}/uplink`, { method: 'POST' })).status).toBe(503);
      expect((await attempt('status')).stdout).toContain(TRIAL_NOTICE);
      expect(banner(node.endpoints)).toContain(TRIAL_NOTICE);
      expect(await node.json('backups')).not.toHaveProperty('backups');
      const files = readdirSync(drive);
      expect((await attempt(`backup --snapshot ${drive}`)).stderr).toContain('trial copy');
      expect(readdirSync(drive)).toEqual(files);
      expect(await node.interrupt()).toBe(0);
    }
    expect([await traffic(), await heater.get(1, 'coil', 0)]).toEqual([before, [1]]);
  });

  it('does all of that after a real restore', async () => {
    const before: Record<string, number> = await wipe();
    await node.cli('restore', drive);
    await node.up();
    const silent = async () => Object.entries(await traffic()).filter(([name, total]) => total === before[name]);
    await expect.poll(() => report(40).then(silent), POLL).toEqual([]);
    await expect.poll(() => heater.get(1, 'coil', 0), POLL).toEqual([0]);
    expect(await senders()).toEqual([0, 0, 200, 204]);
    expect(await (await fetch(`${consoleUrlOf(node)}/login`)).text()).not.toContain('trial');
  });

  it.each([
    ['\nyes\ntrial\n', [], true],
    ['real\n', [], false],
    ['', ['--no-trial'], false],
    ['', [], undefined],
  ])('asks at a terminal: %j %j', async (input, flags, isTrial) => {
    const data = join(mkdtempSync(join(folder, 'asked-')), 'data');
    const command = new TestCommand(['restore', drive, '--data', data, ...flags], input);
    for (const stream of [command.stdin, command.stdout, command.stderr]) Object.assign(stream, { isTTY: true });
    await command.ended;
    expect(existsSync(data) ? isTrialFolder(data) : undefined).toBe(isTrial);
  });

  it('sends no command to the real site, once that has taken over its ports [full]', async () => {
    await node.interrupt();
    const trial = Object.assign(await TestMesh.prepare(), { command: 'serve' as const });
    onTestFinished(() => trial.destroy());
    await trial.cli('restore --trial', drive);
    await trial.up('--port-base', String(node.portBase), '--store', output.url);
    expect(loadSettings(trial.dataDir).engines?.store).toBeUndefined();
    await trial.interrupt();
    // The check that 0.5.0 makes before it starts.
    await expect(checkJsonVersion(join(trial.dataDir, 'layout.json'), [1])).rejects.toThrow('version 2');
    await expect(trial.cli('site separate --yes')).rejects.toThrow('trial copy');
    // As after a power cut, when another process has the pid.
    writeFileSync(join(trial.dataDir, `lock-${process.pid}-1-0`), '');
    await node.up();
    await expect(trial.cli('alert remove hot')).rejects.toThrow('is not running');
    expect(await node.cli('alert list')).toContain('temperature');
  });

  it("drops the original's engines and folders", async () => {
    const data = join(folder, 'engines');
    mkdirSync(data);
    await saveEngines(data, { zookeeper: { endpoints: ['127.0.0.1:1'], path: '/site' } });
    writeFileSync(`${data}/settings.yaml`, 'gateway-1: { dataDir: /srv, store: { driver: influx }, retention: {} }');
    await markTrial(data);
    const { sections, engines } = loadSettings(data);
    expect([sections, engines?.zookeeper]).toEqual([{ 'gateway-1': { retention: {} } }, undefined]);
  });

  it('asks in the browser which site and which kind, and marks every page [full]', async () => {
    const [{ username, password }, before] = [node.endpoints, await wipe()];
    await node.up();
    await node.cli('backup --snapshot', drive);
    const browser = await launchBrowser();
    onTestFinished(browser.close);
    const page = await browser.context.newPage();
    const field = (label: string) => page.getByLabel(label, { exact: true });
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
    const text = () => page.locator('body').innerText();
    await page.goto(loginLinkOf(node));
    await page.getByRole('link', { name: 'Restore a backup' }).click();
    await field('Restore from').selectOption('drive');
    await field('Folder').fill(drive);
    await field('Your password').fill(node.endpoints.password);
    await click('Continue');
    await expect.poll(text, POLL).toContain('Choose yours');
    expect(await page.locator('select:invalid').innerText()).toMatch(/home, no readings.*home, \d+ readings/s);
    await field('Backup').selectOption('1');
    await click('Continue');
    await expect.poll(text, POLL).toContain('The site home, as of');
    await page.locator('select:invalid').selectOption('trial');
    await click('Restore');
    await expect.poll(text, POLL).toContain(TRIAL_NOTICE);
    await field('Username').fill(username);
    await field('Password').fill(password);
    await click('Log in');
    await expect.poll(text, POLL).toContain('Devices');
    for (const path of [
      '/',
      '/devices/bed',
      '/login/recover',
      `/record?device=bed&month=${new Date().toISOString().slice(0, 7)}`,
    ]) {
      await page.goto(consoleUrlOf(node) + path);
      expect(await text()).toContain(TRIAL_NOTICE);
    }
    await node.interrupt();
    expect(await traffic()).toEqual(before);
  });
});

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import mqtt from 'mqtt';
import { describe, expect, onTestFinished } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { ENTRY, TestMesh } from '../../support/mesh.ts';
import { canCreateNamespaces } from '../../support/namespaces.ts';
import { describeWithNtfy, type NtfyServer, startNtfy } from '../../support/ntfy.ts';
import { describeWithPeers, type Peer } from '../../support/peers.ts';
import { withSnapshot } from '../../support/startup-snapshot.ts';
import { type Launch, SCREEN, TIME_ZONE } from './drivers/driver.ts';
import { Sandbox } from './drivers/sandbox.ts';
import { Owner } from './owner.ts';

const TAPS_MAX = 20;
const FIELDS_MAX = 5;
/** This field does not count towards the limit on typed fields, since a real owner keeps its default, ntfy.sh. */
const SERVER_FIELD = 'ntfy server';
const DIALOG = 'dialog[open]';
export const JOURNEY_TIMEOUT_MS = 600_000;

export function describeJourney(browser: string, peers: Peer[], body: () => void): void {
  if (!canCreateNamespaces()) describe.skip(`a new owner in ${browser} (needs root and ip netns)`, body);
  else describeWithNtfy('a new owner', () => describeWithPeers(`in ${browser}`, ['socat', ...peers], body));
}

/** Acts as a new owner, from an empty data folder to the first alarm on their phone, using only what the terminal and the browser show. */
export async function firstAlarm(launch: Launch) {
  const [{ link, password }, ntfy] = await Promise.all([serve(), startNtfy()]);
  const owner = new Owner(await launch(new Sandbox(), Number(link.port)));
  owner.taps.push('the printed link');
  await owner.driver.open(link.href);
  await owner.sees('checklist', /Set up your site/);

  await createLogin(owner, password);
  await owner.read(new RegExp(`${TIME_ZONE}, °C`));
  await owner.tap('Use these');
  await hasDone(owner, 2);
  const phone = await connectPhone(owner, ntfy);
  const publish = await connectFreezer(owner);
  await setAlarm(owner);

  const alarms = async () => (await phone()).filter(({ title }) => title?.includes('Walk-in freezer'));
  expect(await alarms()).toEqual([]);
  await eventually(
    async () => {
      await publish(-4.5);
      expect(await alarms()).toMatchObject([
        { title: 'Walk-in freezer is too warm', message: expect.stringMatching(/-4\.5\s°C/) },
      ]);
    },
    undefined,
    1_000,
  );
  await owner.sees('alarm', /1 alert firing/);

  const fields = owner.fields.filter((label) => label !== SERVER_FIELD);
  expect(owner.taps.length, owner.taps.join(', ')).toBeLessThanOrEqual(TAPS_MAX);
  expect(fields.length, fields.join(', ')).toBeLessThanOrEqual(FIELDS_MAX);
  return { owner, origin: link.origin };
}

/** Runs `lattice serve`, and asks for the login as its banner says. */
async function serve() {
  const site = await TestMesh.prepare();
  const args = [ENTRY, 'serve', '--data', site.dataDir, '--port-base', `${site.portBase}`];
  const child = spawn(process.execPath, args, { env: withSnapshot({ ...process.env, TZ: 'UTC' }) });
  onTestFinished(async () => {
    if (child.kill('SIGINT')) await once(child, 'exit');
    await site.destroy();
  });
  const output: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => output.push(chunk));
  await expect.poll(() => output.join(''), { timeout: 180_000 }).toContain('Ctrl-C');
  const login = await site.cli('credentials');
  const printed = (label: string): string => new RegExp(`^ +${label} +(\\S+)`, 'm').exec(login)![1]!;
  return { link: new URL(printed('Console')), password: printed('Password') };
}

/** Waits until the dialog has closed and the checklist has this many ticks. */
function hasDone(owner: Owner, steps: number): Promise<void> {
  const count = (selector: string) => owner.run((all) => document.querySelectorAll(all).length, selector);
  return eventually(async () => {
    expect([await count(DIALOG), await count('#setup [data-done=true]')], await owner.read(/(.*)/s)).toEqual([
      0,
      steps,
    ]);
  });
}

async function createLogin(owner: Owner, password: string): Promise<void> {
  await owner.tap('Create login');
  await owner.type('Printed password', password);
  await owner.type('New password', 'frost on the leeks');
  await owner.sees('login', /Your own login/, DIALOG);
  await owner.tap('Create and log in');
  await hasDone(owner, 1);
}

/** Resolves with a function that lists the phone's notifications. */
async function connectPhone(owner: Owner, ntfy: NtfyServer) {
  const server = new URL(ntfy.url());
  await owner.tap('Connect phone');
  await owner.type(SERVER_FIELD, server.origin);
  await owner.sees('phone', new RegExp(server.host), DIALOG);
  const subscription = await owner.openInApp('open the app on this phone');
  expect(subscription).toMatchObject({ protocol: 'ntfy:', host: server.host });
  const phone = () => ntfy.messages(subscription.pathname.slice(1));
  await owner.tap('Send a test');
  await owner.sees('phone-test', /Did it arrive/, DIALOG);
  const heightPx = await owner.run((dialog) => document.querySelector(dialog)!.clientHeight, DIALOG);
  expect.soft(heightPx, 'a short dialog is stretched').toBeLessThan(SCREEN.height / 2);
  await expect.poll(phone).toHaveLength(1);
  await owner.tap('It arrived');
  await hasDone(owner, 3);
  return phone;
}

/** Resolves with a function that publishes a temperature. */
async function connectFreezer(owner: Owner) {
  await owner.tap('Connect device');
  await owner.sees('device-sort', /What is it\?/, DIALOG);
  await owner.tap('Other');
  await owner.type('Name', 'Walk-in freezer');
  await owner.sees('device-name', /Firmware/, DIALOG);
  await owner.tap('Add device');
  await owner.sees('device-login', /Waiting for the first reading/, DIALOG);
  const shown = (label: string) => owner.read(new RegExp(`^${label}\\s+(\\S+)`, 'm'), '.device-login');
  const [username, password, topic] = [await shown('Username'), await shown('Password'), await shown('Topic')];
  const device = await mqtt.connectAsync(await shown('Broker'), { username, password });
  onTestFinished(() => device.endAsync(true));
  const publish = (temperature: number) => device.publishAsync(topic, JSON.stringify({ temperature }), { qos: 1 });
  await publish(-19.5);
  await owner.sees('device-reading', /first reading has arrived/, DIALOG);
  await owner.tap('Done');
  await hasDone(owner, 4);
  return publish;
}

async function setAlarm(owner: Owner): Promise<void> {
  await owner.tap('Set alarm');
  await owner.read(/19\.5\s°C/, DIALOG);
  await owner.type('Limit', '-15');
  await owner.sees('rule', /Walk-in freezer/, DIALOG);
  await owner.tap('Create rule');
  await hasDone(owner, 5);
}

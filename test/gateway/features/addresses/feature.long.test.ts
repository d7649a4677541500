import { join } from 'node:path';
import mqtt from 'mqtt';
import { expect, it, onTestFinished } from 'vitest';
import { HOUR_MS, MINUTE_MS } from '../../../../core/base/time/units.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, TestNode } from '../../../support/in-process/index.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';

const [OLD, NEW] = ['127.0.0.2', '127.0.0.3'];

async function report({ endpoints }: TestNode, device: string, meta = {}): Promise<void> {
  const { brokers, username, password } = endpoints;
  const options = { username, password, keepalive: 0, reconnectPeriod: 0 };
  const client = await mqtt.connectAsync(`mqtt://${brokers[0]?.host}:${brokers[0]?.port}`, options);
  const declared = JSON.stringify({ name: device, reportIntervalMs: 10_000, ...meta });
  await client.publishAsync(`mesh/v1/home/${device}/meta`, declared, { qos: 1, retain: true });
  await client.publishAsync(`mesh/v1/home/${device}/state`, '{"temperature":4}', { qos: 1 });
  await client.endAsync(true);
}

async function home(node: TestNode, { username, password } = node.endpoints): Promise<string> {
  const headers = { authorization: `Basic ${btoa(`${username}:${password}`)}` };
  const response = await fetch(new URL('/api/mesh', node.endpoints.console), { headers });
  return ((await response.json()) as { overview: { words: string[] } }).overview.words.join('\n');
}

it('reports the devices that have not followed a site that moved while it was off', async () => {
  const phone = await WebhookReceiver.start();
  onTestFinished(() => phone.stop());
  const { node, clock } = await startSite({ args: ['--listen', OLD] });
  const pass = (minutes: number) => clock.advance(minutes * MINUTE_MS, { stepMs: 9_000 });
  await node.cli(`alert contact add owner --webhook ${phone.url}`);
  await node.cli('site set --notify owner');
  const guest = await node.json('user add guest --role reader --device follower');
  await report(node, 'dead');
  await pass(4);
  for (const device of ['freezer', 'fridge', 'follower']) await report(node, device);
  await report(node, 'sleeper', { reportIntervalMs: HOUR_MS });
  await report(node, 'meter', {
    poll: { source: '', everyMs: 10_000, node: 'gateway-1', revision: 1, outputs: [], state: 'ok' },
  });
  await report(node, 'demo', { source: 'simulated' });
  await node.cli('metric add shop cold --formula temperature@freezer');
  await node.cli('device set shop --silent-after 2m');
  await pass(0.3);
  await node.cli('status');

  await node.interrupt();
  await clock.advance(100 * HOUR_MS, { stepMs: HOUR_MS });
  await node.up('--listen', NEW);
  await clock.advance(1_000);
  await report(node, 'follower');
  await pass(1);
  await node.cli('status');
  await pass(6);
  const text = `The site's address changed from ${OLD} to ${NEW}, and 2 devices have not come back. Give the site its old address in the router, or enter ${NEW} in: freezer, fridge.`;
  for (const command of ['status', 'doctor']) await expect(node.cli(command)).rejects.toThrow(text);
  await expect(node.cli('doctor')).rejects.not.toThrow('Every path works');
  await eventually(async () => expect(await home(node)).toContain(text));
  expect(await home(node, guest)).not.toMatch(/freezer|address/);
  await eventually(() => expect(phone.notifications).toMatchObject([{ summary: text }]));

  await node.interrupt();
  await node.up();
  await eventually(() => expect(node.cli('status')).rejects.toThrow(text));
  await report(node, 'freezer');
  await node.cli('device set fridge --label Milk');
  await node.cli('device rename fridge cooler');
  await pass(0.5);
  await expect(node.cli('status')).rejects.toThrow(/1 device has not come back.* in: Milk\./);
  await node.cli('device remove cooler --yes');
  await pass(4);
  await node.cli('status');
  await eventually(() => expect(phone.states).toEqual(['firing', 'resolved']));
});

it('prints the old address in a restore, and reports the devices until the site has it again [full]', async () => {
  const { node, nodes, clock } = await startSite({ args: ['--listen', OLD] });
  const [file, restored] = [join(node.dataDir, 'site.backup'), await TestNode.prepare()];
  nodes.push(restored);
  await report(node, 'freezer');
  await eventually(async () => expect(await node.cli('device list')).toContain('freezer'));
  await clock.advance(20_000);
  await node.cli('backup', file);
  await node.interrupt();
  await clock.advance(100 * HOUR_MS, { stepMs: HOUR_MS });
  expect(await restored.cli('restore', file)).toContain(`Its devices connect to ${OLD}.`);
  await restored.up('--listen', NEW);
  await clock.advance(4 * MINUTE_MS, { stepMs: 9_000 });
  await expect(restored.cli('status')).rejects.toThrow(`from ${OLD} to ${NEW}, and 1 device has not come back`);
  await restored.interrupt();
  await restored.up('--listen', OLD);
  await clock.advance(4 * MINUTE_MS, { stepMs: 9_000 });
  await restored.cli('status');
});

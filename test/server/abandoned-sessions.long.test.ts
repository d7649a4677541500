import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { startSite, type TestNode } from '../support/in-process/index.ts';
import { lattice } from '../support/mesh.ts';
import { connect, type Login, scrape, storedLevels } from './served-node.ts';

async function boot(node: TestNode, login: Login, clientId: string) {
  const client = await connect(node, login, { clientId, clean: false, keepalive: 0 });
  onTestFinished(() => client.endAsync(true));
  return client;
}

async function hasSession(node: TestNode, login: Login, clientId: string): Promise<unknown> {
  return Reflect.get(await boot(node, login, clientId), 'connackPacket').sessionPresent;
}

it('admits a device with a new client id at each boot, and counts what makes room for it', async () => {
  const { node, clock } = await startSite();
  const [tank, pump] = [await node.json('device add tank --subscribe news'), await node.json('device add pump')];
  await (await boot(node, pump, 'asleep')).endAsync();
  const connected = await boot(node, tank, 'connected');
  for (let level = 1; level <= 20; level++) {
    const client = await boot(node, tank, `boot-${level}`);
    await client.subscribeAsync('news', { qos: 1 });
    await client.publishAsync('mesh/v1/home/tank/state', JSON.stringify({ level }), { qos: 1 });
    await client.endAsync();
    await clock.advance(100);
    if (level === 3) await (await connect(node, node.endpoints)).publish('news', 'hello', { qos: 1 }).endAsync();
  }

  await eventually(async () => expect(await storedLevels(node)).toHaveLength(20));
  await eventually(async () =>
    expect(await node.cli('status')).toContain('evicted abandoned sessions: 5; messages dropped: 3.'),
  );
  expect(await scrape(node, node.broker(0).http)).toMatch(/^lattice_broker_sessions_evicted_total\S* 5$/m);
  expect(connected.connected).toBe(true);
  expect(await hasSession(node, pump, 'asleep')).toBe(true);
  expect(await hasSession(node, tank, 'boot-6')).toBe(true);
  expect(await hasSession(node, tank, 'boot-5')).toBe(false);
});

it('fails `status` while a device is refused because all its sessions are connected', async () => {
  const { node } = await startSite({ settings: { broker: { limits: { sessionsPerMachineMax: 1 } } } });
  const tank = await node.json('device add tank');
  const first = await boot(node, tank, 'first');
  await expect(boot(node, tank, 'second')).rejects.toMatchObject({ code: 3 });
  await eventually(async () => {
    const { code, stdout } = await lattice('status', '--data', node.dataDir);
    expect([code, stdout]).toEqual([1, expect.stringContaining('"tank" cannot connect')]);
  });
  await first.endAsync();
  await eventually(() => boot(node, tank, 'second'));
  await eventually(() => node.cli('status'));
});

import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { shimConfigSchema } from '../../../firmware-shim/config.ts';
import { startShim } from '../../../firmware-shim/shim.ts';
import { json, kill } from '../../server/served-node.ts';
import { HOUR_MS } from '../../support/fake-clock.ts';
import { type TestNode, TestSite } from '../../support/in-process/index.ts';
import { MODBUS_PEERS, type ModbusServer, startModbusServer } from '../../support/modbus.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { KillableNode } from '../killable-node.ts';
import { automations, cli, Greenhouse, soon } from './greenhouse.ts';

/** Each automation's name, and whether it is on, according to the node's disk. */
function savedOutputs({ dataDir }) {
  const { outputs } = JSON.parse(readFileSync(join(dataDir, 'gateway-1/automations.json'), 'utf8'));
  return outputs.map(([, { rule, isOn }]) => [rule?.name, isOn]);
}

/* The steps of each suite share its node, and run in order. */
describe('a heater on one node', () => {
  let folder: string;
  let site: TestSite;
  let node: TestNode;
  let house: Greenhouse;

  /** Replaces the node's folder while the heater is on. */
  async function restore(file: string): Promise<string> {
    await node.interrupt();
    house.power = 'ON';
    rmSync(node.dataDir, { recursive: true });
    const output = await cli(node, `restore ${folder}/${file}`);
    await node.up();
    return output;
  }

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'lattice-heater-'));
    site = await TestSite.start();
    node = site.node;
    house = new Greenhouse(node);
    await house.start();
    await cli(node, `backup ${folder}/before`);
  });

  afterAll(async () => {
    house?.stop();
    await site?.destroy();
    rmSync(folder, { recursive: true, force: true });
  });

  it("fails `status` while a shim's serial port is missing", async () => {
    const { username, password } = await json(node, 'device add pi');
    const brokers = [`mqtt://127.0.0.1:${node.broker(0).port}`];
    const config = { device: 'pi', username, password, brokers, dataDir: `${folder}/pi`, sysfsRoot: `${folder}/sys` };
    const start = (serial: object) =>
      startShim(shimConfigSchema.parse({ ...config, serial }), { log: pino({ level: 'silent' }) });
    let shim = await start({ uno: { path: `${folder}/port` } });
    try {
      await soon(async () =>
        expect(await cli(node, 'status', 1)).toMatch(/pi, input uno: .*does not exist.*INPUT_FAILED/),
      );
      await shim.stop();
      shim = await start({});
      await soon(() => cli(node, 'status'));
    } finally {
      await shim.stop();
    }
  });

  it('is corrected after its plug reboots in either state', async () => {
    await house.heat();
    house.reboot('OFF');
    await house.expect('ON');
    house.temperature = 20;
    await house.expect('OFF');
    house.reboot('ON');
    await house.expect('OFF');
    await house.openDoor();
    await cli(node, `backup ${folder}/with-rule`);
  });

  it('can be switched off after the restore of a backup from before its rule, which says so', async () => {
    await house.heat();
    expect(await restore('before')).toContain('check that their switches are off');
    await soon(async () => expect((await automations(node)).automations).toEqual([]));
    await soon(() => cli(node, 'device switch heater off'));
    expect(house.power).toBe('OFF');
  });

  it('obeys a rule that a restore brings back, but only on new readings', async () => {
    house.temperature = undefined;
    await restore('with-rule');
    await house.expect('OFF', /fresh|stale/);
    house.temperature = 2;
    await house.expect('ON');
    await house.expectVent('off');
  });

  it.each([
    ['forward', 3 * HOUR_MS],
    ['back', -6 * HOUR_MS],
  ])('ends its maximum run although the clock steps %s', async (_, stepMs) => {
    await house.heat('--max-run 6s');
    site.clock.setWallMs(Date.now() + stepMs);
    await house.expect('OFF', /maximum run/);
    expect(house.toggles).toEqual(['OFF']);
  });
});

describeWithPeers('a heater and a polled relay on one node', MODBUS_PEERS, () => {
  let [disk, isMounted] = ['', false];
  let node: KillableNode;
  let house: Greenhouse;
  let unit: ModbusServer;

  async function switchPump(state: 'on' | 'off'): Promise<void> {
    await soon(() => cli(node, `device switch pump ${state} --for 1h`));
    expect(await unit.get(1, 'coil', 0)).toEqual([Number(state === 'on')]);
  }

  beforeAll(async () => {
    disk = mkdtempSync(join(tmpdir(), 'lattice-disk-'));
    isMounted = spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=160m', 'tmpfs', disk]).status === 0;
    node = await KillableNode.prepare(disk);
    [unit] = await Promise.all([startModbusServer({ 1: { coil: { 0: [0] } } }), node.up()]);
    house = new Greenhouse(node);
    await house.start();
    writeFileSync(`${disk}/map.yaml`, 'registers: [{ name: relay, coil: 0, writable: true }]');
    await cli(node, `device add pump --modbus ${unit.url()} --map ${disk}/map.yaml --every 1s`);
  });

  afterAll(async () => {
    house?.stop();
    await Promise.all([node?.destroy(), unit?.stop()]);
    if (isMounted) spawnSync('umount', ['-l', disk]);
    rmSync(disk, { recursive: true, force: true });
  });

  it('goes off before a clean stop, as does a polled relay, and resumes after it', async () => {
    await house.heat();
    await switchPump('on');
    await house.openDoor();
    expect(await node.interrupt()).toBe(0);
    expect([house.power, await unit.get(1, 'coil', 0)]).toEqual(['OFF', [0]]);
    await node.spawn();
    await house.expect('ON');
    await house.expectVent('off');
  });

  it('ends its maximum run after a crash, and stays locked out', async () => {
    await house.openDoor();
    await house.heat('--max-run 8s');
    // A command does not wait for its save. After a crash between the two, the run would start anew.
    await soon(() => expect(savedOutputs(node)).toContainEqual(['heat', true]));
    await kill(node);
    await node.up();
    await house.expect('OFF', /maximum run/);
    expect(house.toggles).toEqual(['OFF']);
    await house.expectVent('off');
  });

  it('is still switched when the only broker is drained [full]', async () => {
    await house.heat('--stale 4s');
    await switchPump('on');
    await house.openDoor();
    await cli(node, 'drain broker-1 --wait');
    await house.expectVent('off');
    await house.expect('OFF', /fresh|stale/);
    expect(house.sensor.connected).toBe(false);
    house.reboot('ON');
    await house.expect('OFF');
    await switchPump('off');
    await cli(node, 'drain broker-1 --undo');
    await house.expect('ON');
  });

  it('is still switched on a full disk [full]', async ({ skip }) => {
    skip(!isMounted, 'needs permission to mount a tmpfs: run as root');
    await switchPump('on');
    await house.openDoor();
    // Keeps refilling the disk, since the node frees a block now and then.
    const filling = setInterval(() => {
      expect(() => {
        for (;;) appendFileSync(`${disk}/filler`, Buffer.alloc(1024 * 1024));
      }).toThrow(/ENOSPC/);
    }, 100);
    try {
      await house.expectVent('off');
      house.temperature = 20;
      await house.expect('OFF', /does not hold/);
      house.reboot('ON');
      await house.expect('OFF');
      await switchPump('off');
    } finally {
      clearInterval(filling);
      rmSync(`${disk}/filler`);
    }
    const { acknowledged } = house;
    house.temperature = 2;
    await house.expect('ON');
    await soon(() => expect(house.acknowledged).toBeGreaterThan(acknowledged));
  });
});

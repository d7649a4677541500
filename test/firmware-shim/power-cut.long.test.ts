import { cpSync, existsSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { pino } from 'pino';
import { expect, it, onTestFinished, vi } from 'vitest';
import { shardOf } from '../../core/protocol/index.ts';
import { shimConfigSchema, startShim } from '../../firmware-shim/index.ts';
import { PROGRESS_FILE } from '../../gateway/pipeline/checkpoint/index.ts';
import { FeedClient } from '../../gateway/pipeline/feed/index.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { lattice } from '../support/mesh.ts';
import { PlainBroker } from '../support/plain-broker.ts';
import { FakeSysfs } from './fake-sysfs.ts';

it('the site shows a gap after a power cut in an outage, and none after a clean stop', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-cut-'));
  const [sysfs, node, dead] = [await FakeSysfs.create(), await TestNode.start(), await new PlainBroker().start()];
  await dead.kill();
  onTestFinished(async () => {
    await node.destroy();
    await sysfs.remove();
    rmSync(folder, { recursive: true });
  });
  const login = { device: 'pi', username: 'pi', password: (await node.json('device add pi')).password };
  const settings = {
    ...login,
    sysfsRoot: sysfs.root,
    intervalMs: 100,
    buffer: { wear: 'low' },
    time: { mode: 'system' },
  };
  const start = (card: string, broker: string) =>
    startShim(shimConfigSchema.parse({ ...settings, brokers: [broker], dataDir: join(folder, card) }), {
      log: pino({ level: 'silent' }),
    });
  const status = (...args: string[]) => lattice('status', '--data', node.dataDir, ...args);
  let delivered = 0;
  const gapsAfter = async (card: string) => {
    const shim = await start(card, `mqtt://127.0.0.1:${node.broker(0).port}`);
    await eventually(() => expect(shim.counts().acknowledged).toBeGreaterThan(2)).finally(() => shim.stop());
    delivered += shim.counts().acknowledged;
    await eventually(async () =>
      expect(JSON.parse((await status('--json')).stdout).delivery.counts.stored).toBeGreaterThanOrEqual(delivered),
    );
    return (await node.json('gap list')).gaps;
  };

  const offline = await start('stopped', dead.url);
  await eventually(() => expect(offline.counts().recorded).toBeGreaterThan(5));
  await eventually(() => expect(existsSync(join(folder, 'stopped/unsaved'))).toBe(true));
  // A copy of a running shim's folder is what a power cut leaves.
  for (const card of ['cut', 'repeated'])
    cpSync(join(folder, 'stopped'), join(folder, card), {
      recursive: true,
      filter: (path) => !/(\/lock[^/]*|\.tmp)$/i.test(path),
    });
  await offline.stop();

  expect(await gapsAfter('stopped')).toEqual([]);
  expect(await gapsAfter('cut')).toMatchObject([{ cause: 'SHIM_MEMORY_LOST', count: null, acknowledged: false }]);
  expect(await status()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('pi lost readings that it had not'),
  });
  await node.cli('gap ack --all');
  expect(await gapsAfter('repeated')).toMatchObject([{ acknowledged: true }]);
});

it('the gateway saves the gap before the broker may delete the report', async () => {
  const node = await TestNode.start();
  onTestFinished(() => node.destroy());
  const { password } = await node.json('device add pi');
  const savedAtCommit = Promise.withResolvers<string>();
  const { send } = FeedClient.prototype;
  const spy = vi.spyOn(FeedClient.prototype, 'send').mockImplementation(function (this: FeedClient, request) {
    if (request.type === 'commit' && request.cursors.some(({ shard }) => shard === shardOf('home', 'pi')))
      savedAtCommit.resolve(
        globSync(`${node.dataDir}/**/${PROGRESS_FILE}`)
          .map((path) => readFileSync(path))
          .join(),
      );
    send.call(this, request);
  });
  onTestFinished(() => spy.mockRestore());
  const client = await connectAsync(`mqtt://127.0.0.1:${node.broker(0).port}`, { username: 'pi', password });
  await client.publishAsync('mesh/v1/home/pi/gap', '{"cause":"SHIM_MEMORY_LOST","id":"a"}', { qos: 1 });
  await client.endAsync();
  await node.cli('gap list');
  expect(await savedAtCommit.promise).toContain('SHIM_MEMORY_LOST');
});

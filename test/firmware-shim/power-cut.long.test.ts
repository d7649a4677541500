import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { shimConfigSchema, startShim } from '../../firmware-shim/index.ts';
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

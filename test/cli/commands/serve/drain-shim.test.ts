import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { drainShim } from '../../../../cli/commands/serve/drain-shim.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { writeConfig } from '../../../../core/site/local-mesh/index.ts';
import { shimConfigSchema, startShim } from '../../../../firmware-shim/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { PlainBroker } from '../../../support/plain-broker.ts';

/** A clock whose elapsed time runs 1,000 times faster than its timers, so that a drain without progress times out at its first poll. */
const HURRIED = { ...systemClock, monotonicMs: () => 1_000 * systemClock.monotonicMs() };

let root: string;
let data: string;
let broker: PlainBroker;

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'lattice-drain-'));
  data = join(root, 'data');
  broker = await new PlainBroker().start();
});
afterEach(async () => {
  await broker.kill();
  rmSync(root, { recursive: true });
});

function generated(folder: string, settings = {}) {
  const paths = { dataDir: join(folder, 'shim'), socketPath: join(folder, 'shim', 'readings.sock') };
  const config = { device: 'this-machine', brokers: [broker.url], ...paths, ...settings };
  return { name: 'shim', kind: 'shim', config } as const;
}

/** Runs a shim whose first reading is sent, but never acknowledged. */
async function strand(settings = {}) {
  const process = generated(data, { device: 'boiler', intervalMs: 3_600_000, time: { mode: 'system' }, ...settings });
  await writeConfig(data, process);
  const release = broker.hold();
  let status = '';
  const shim = await startShim(shimConfigSchema.parse({ ...process.config, socketPath: undefined }), {
    log: pino({ level: 'silent' }),
    onStatus: (text) => (status = text),
  });
  await eventually(() => expect([status, shim.counts().recorded]).toEqual([`Connected to ${broker.url}`, 1]));
  await broker.kill();
  await shim.stop();
  release();
  broker = await new PlainBroker().start();
}

/** Returns the device of each reading that arrived. */
async function drain(folder: string) {
  broker.received.length = 0;
  expect(await drainShim(folder, generated(folder), systemClock)).toBeUndefined();
  return [...broker.readings().keys()].map((key) => key.split('/')[0]);
}

it.each(['normal', 'low'])('sends the readings once, under their own device, with %s wear', async (wear) => {
  await strand({ buffer: { wear } });
  expect(await drain(data)).toEqual(['boiler']);
  expect(await drain(data)).toEqual([]);
});

it.each(['shim', 'custom'])('leaves the original of a copy alone, with the buffer in %s', async (name) => {
  await strand({ dataDir: join(data, name) });
  cpSync(data, join(root, 'copy'), { recursive: true });
  expect(await drain(join(root, 'copy'))).toEqual(['boiler']);
  expect(await drain(data)).toEqual(['boiler']);
});

it('reports and keeps readings that it cannot send', async () => {
  await strand({ dataDir: join(root, 'outside') });
  await broker.kill();
  expect(await drainShim(data, generated(data), HURRIED)).toMatch(/^boiler cannot send its 1 .*outside$/);
  await broker.start();
  expect(await drain(data)).toEqual(['boiler']);
});

import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { meshStatus } from '../../cli/offline/status/status.ts';
import { systemClock } from '../../core/base/time/index.ts';
import type { ReadingAccount } from '../../core/protocol/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { eventually } from '../support/eventually.ts';
import { freeze } from '../support/freeze.ts';
import { ENTRY, isRunning, lattice, type TestMesh } from '../support/mesh.ts';
import { assertShardsBalanced } from '../support/mesh-faults.ts';
import { patiently } from '../support/patiently.ts';
import { processOf } from '../support/process-of.ts';
import { sweep } from '../support/tier.ts';
import { prepareWithoutFarm } from './without-farm.ts';

/*
 * Kills each kind of process while readings flow. The store must then hold exactly the readings acknowledged to the test's fleet.
 * One fleet spans all kills, since a fleet per kill would dominate the test time.
 */
const PREFIX = 'near';
/** The total rate of all simulated devices, each of which sends five readings a second. */
const READINGS_PER_S = sweep(50, 200);
/** A tenth of the readings are published twice. */
const TENTH_TWICE = { kind: 'duplicate', everyS: 9, durationS: 1 };
let mesh: TestMesh;

beforeAll(async () => {
  mesh = await prepareWithoutFarm();
  await mesh.up('--devices', '5');
});

afterAll(() => mesh?.destroy());

describe('SIGKILL while readings flow', () => {
  let fleet: Fleet;

  beforeAll(async () => {
    fleet = startFleet();
    await flows(0);
  });

  it.each(
    sweep(
      ['broker-1', 'gateway-1'],
      ['broker-1', 'broker-2', 'gateway-1', 'gateway-2', 'gateway-3', 'store', 'sim', 'shim'],
    ),
  )('of %s: it restarts, and readings are stored as before', async (name) => {
    const pid = await pidOf(name);
    process.kill(pid, 'SIGKILL');
    await patiently(async () => expect([0, pid]).not.toContain(await pidOf(name)));
    // Wait for recovery, since two gateways down at once would lose the quorum.
    await patiently(() => assertShardsBalanced(mesh));
    await flows(await patiently(countOf));
  });

  it('has lost none of the readings that were acknowledged, and stored none twice', async () => {
    const { sent, acknowledged, dropped } = await fleet.end();
    expect(dropped).toBe(0);
    expect(acknowledged).toBe(sent);
    await patiently(async () => expect(await countOf()).toBe(sent));
    await patiently(async () => {
      const { account } = await status();
      expect(account).toMatchObject({ missing: 0, lost: 0, rejected: 0, dropped: 0 });
      expect(account.sent).toBe(account.stored + account.buffered);
    });
  });
});

describe('a store outage [full]', () => {
  it('delays readings but loses none', async () => {
    const { pid } = mesh.endpoints.store;
    const storePid = (await pidOf('store')) || pid;
    await freeze(storePid);
    try {
      await patiently(async () =>
        expect((await meshStatus(mesh.endpoints, systemClock)).account.buffered).toBeGreaterThan(50),
      );
      // Run both commands at once, since each waits for its queries to time out.
      const [{ code, stdout }] = await Promise.all([
        lattice('doctor', '--json', '--timeout-s', '2', '--data', mesh.dataDir),
        patiently(async () => expect((await status()).account.buffered).toBeGreaterThan(50)),
      ]);
      expect(JSON.parse(stdout).paths.map(({ hop }: { hop: string }) => hop)).toEqual(Array(6).fill('store'));
      expect(code).toBe(1);
    } finally {
      process.kill(storePid, 'SIGCONT');
    }
    await patiently(async () => {
      const { account } = await status();
      expect(account.missing).toBe(0);
      expect(account.buffered).toBeLessThan(50);
    });
  });
});

describe('the doctor [full]', () => {
  it('names the hop of a gateway that hangs', async () => {
    // First wait until all paths are healthy: a gateway that is still backing off after the store's outage would fail the check below.
    await patiently(async () => {
      const { stdout } = await lattice('doctor', '--json', '--data', mesh.dataDir);
      expect(JSON.parse(stdout).paths).toMatchObject(Array(6).fill({ ok: true }));
    });
    const pid = await pidOf('gateway-2');
    await freeze(pid);
    try {
      const { stdout } = await lattice('doctor', '--json', '--timeout-s', '6', '--data', mesh.dataDir);
      for (const { gateway, ok, hop } of JSON.parse(stdout).paths) {
        expect([gateway, ok, hop]).toEqual(
          gateway === 'gateway-2' ? [gateway, false, 'gateway'] : [gateway, true, undefined],
        );
      }
    } finally {
      process.kill(pid, 'SIGCONT');
    }
  });
});

describe('Ctrl-C', () => {
  it('stops everything, leaves no process, and the next start resumes from the data', async () => {
    const before = await status();
    const pids = [
      mesh.pid,
      ...(await Promise.all(['broker-1', 'gateway-1', 'store', 'sim', 'shim', 'console'].map(pidOf))),
    ];
    expect(await mesh.interrupt()).toBe(0);
    expect(pids.filter(isRunning)).toEqual([]);
    const { password } = mesh.endpoints;
    await mesh.up('--devices', '5');
    expect(mesh.endpoints.password).toBe(password);
    expect((await status()).storeCount).toBeGreaterThanOrEqual(before.storeCount);
    // Retry, because the accounting lacks a shard while it moves back to the gateway that hung.
    await patiently(async () => expect((await status()).account.stored).toBeGreaterThanOrEqual(before.account.stored));
  });

  it('is not needed when the parent is killed: no child outlives it', async () => {
    const pids = await Promise.all(['broker-1', 'gateway-1', 'store', 'sim', 'shim', 'console'].map(pidOf));
    process.kill(mesh.pid, 'SIGKILL');
    await eventually(() => expect(pids.filter(isRunning)).toEqual([]));
  });
});

interface Status {
  account: ReadingAccount;
  storeCount: number;
}

interface Fleet {
  /** Stops publishing, waits for in-flight readings, and returns the counts. */
  end(): Promise<{ sent: number; acknowledged: number; dropped: number }>;
}

function startFleet(): Fleet {
  const scenario = join(mesh.dataDir, `${PREFIX}.yaml`);
  const fleet = {
    kind: 'simulated',
    prefix: PREFIX,
    count: READINGS_PER_S / 5,
    intervalMs: 200,
    faults: [TENTH_TWICE],
  };
  writeFileSync(scenario, stringify({ brokers: ['mqtt://127.0.0.1:1'], fleets: [fleet] }));
  const child = spawn(process.execPath, [ENTRY, 'sim', scenario, '--data', mesh.dataDir, '--json'], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const summary = text(child.stdout);
  return {
    end: async () => {
      child.kill('SIGINT');
      return JSON.parse(await summary);
    },
  };
}

/** Resolves once another second's worth of readings beyond `stored` is stored. */
async function flows(stored: number): Promise<void> {
  await patiently(async () => expect(await countOf()).toBeGreaterThan(stored + READINGS_PER_S));
}

/** Number of the fleet's readings in the store. */
async function countOf(): Promise<number> {
  const query = `SELECT count("seq") FROM "reading" WHERE "device" =~ /^${PREFIX}-/`;
  const [series] = await queryStore(mesh.endpoints, query);
  return Number(series?.values[0]?.[1] ?? 0);
}

async function status(): Promise<Status> {
  const { stdout, stderr } = await lattice('status', '--json', '--data', mesh.dataDir);
  if (stdout === '') throw new Error(stderr);
  return JSON.parse(stdout);
}

const pidOf = (name: string): Promise<number> => processOf(mesh, name);

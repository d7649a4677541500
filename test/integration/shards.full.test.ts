import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { parse, stringify } from 'yaml';
import { gatewayShards, gatewayStatus } from '../../cli/clients/gateway-api.ts';
import { loginPassword } from '../../core/auth/index.ts';
import type { GatewayStatus, ShardsView } from '../../core/protocol/index.ts';
import { countOf, expectClosedAccount, runFleet } from '../support/fleet-account.ts';
import { freeze } from '../support/freeze.ts';
import { lattice } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { SeparateParts } from './separate-parts.ts';

/*
 * Moves shards between gateways while readings flow: one owner dies, one stalls until it is declared dead, and one gateway
 * joins and leaves. The store must then hold exactly the readings acknowledged to the test's fleet, and the delivery accounting
 * must balance.
 */
const SHARDS = [...Array(64).keys()];
let mesh: SeparateParts;

beforeAll(async () => {
  mesh = await SeparateParts.prepare();
  await mesh.startAll({ brokers: 2, gateways: 3, stores: 1 }, { asProcess: 'gateway-3' });
});

afterAll(() => mesh?.destroy());

describe('shards that move', () => {
  it('do so while readings flow, and each is stored once, whatever happens to the gateways', async () => {
    const stopFleet = runFleet(mesh, 'moved');
    onTestFinished(async () => void (await stopFleet()));
    await patiently(async () => expect(await countOf(mesh, 'moved')).toBeGreaterThan(200));
    await ownerDies();
    await Promise.all([mesh.spawn('gateway-3'), join4()]);
    await ownerIsBackAndOneHasJoined();
    await oneLeaves();
    await ownerStandsStill();
    await viewThat(({ shards }) => expect(shards.map(({ owner }) => owner)).toContain('gateway-3'));
    await expectClosedAccount(mesh, 'moved', await stopFleet());
    await mesh.end('gateway-4');
  });

  it('are shown by `lattice shards`, and weighed by it', async () => {
    const weighed = await lattice('shards', 'weight', 'gateway-1', '0', '--data', mesh.dataDir, '--json');
    expect(weighed).toMatchObject({ code: 0 });
    await viewThat(({ shards }) => expect(shards.map(({ owner }) => owner)).not.toContain('gateway-1'));
    const { stdout, code } = await lattice('shards', '--json', '--data', mesh.dataDir);
    expect(code).toBe(0);
    const told = JSON.parse(stdout) as ShardsView;
    expect(told.shards.map(({ shard }) => shard)).toEqual(SHARDS);
    expect(told.weights['gateway-1']).toEqual({ set: 0, factor: 1 });
    expect((await lattice('shards', 'weight', 'gateway-9', '1', '--data', mesh.dataDir)).stderr).toMatch(
      /COORDINATION_REJECTED/,
    );
    expect((await lattice('shards', '--data', mesh.dataDir)).stdout).toMatch(/^gateway-1 +0 +0 /m);
  });
});

/** Kills gateway-3, and checks that standby gateways take over its shards at once, with the readings that it had not stored yet. */
async function ownerDies(): Promise<void> {
  const owned = (await view(0)).shards.filter(({ owner }) => owner === 'gateway-3');
  expect(owned.length).toBeGreaterThan(5);
  // Count earlier takeovers first: a gateway may have been falsely declared dead during the CPU-heavy startup.
  const before = takenOver((await statuses()).filter(({ id }) => id !== 'gateway-3'));
  const killedMs = performance.now();
  await mesh.end('gateway-3');
  const after = await viewThat(({ shards }) => expect(shards.map(({ owner }) => owner)).not.toContain('gateway-3'));
  console.log(`killed: ${owned.length} shards had another owner ${since(killedMs)}`);
  for (const { shard, standBy } of owned) expect(after.shards[shard]?.owner).toBe(standBy);
  await patiently(async () => expect(takenOver(await statuses()) - before).toBe(owned.length));
  const readings = (await statuses()).map(({ sharding }) => sharding?.takeovers.readings);
  console.log(
    `killed: the stand-bys had ${readings.join(' and ')} messages that were not stored, in the buffer ${since(killedMs)}`,
  );
}

async function ownerIsBackAndOneHasJoined(): Promise<void> {
  const startedMs = performance.now();
  await viewThat(({ shards }) => {
    expect(new Set(shards.map(({ owner }) => owner)).size).toBe(4);
    expect(shards.filter(({ next }) => next !== undefined)).toEqual([]);
  });
  console.log(`joined: a new gateway, and the one that was started again, had their shards ${since(startedMs)}`);
}

async function oneLeaves(): Promise<void> {
  const leftMs = performance.now();
  expect((await lattice('gateway', 'remove', 'gateway-4', '--data', mesh.dataDir)).code).toBe(0);
  await viewThat(({ shards }) => expect(shards.map(({ owner }) => owner)).not.toContain('gateway-4'));
  console.log(`left: its shards had other owners ${since(leftMs)}`);
}

/** Pauses an owner until it is declared dead. It then resumes unaware, and writes its buffered readings. */
async function ownerStandsStill(): Promise<void> {
  const pid = mesh.pidOf('gateway-3');
  const stoppedMs = performance.now();
  await freeze(pid);
  try {
    await viewThat(({ shards }) => expect(shards.map(({ owner }) => owner)).not.toContain('gateway-3'));
    console.log(`stopped: its shards had other owners ${since(stoppedMs)}`);
  } finally {
    process.kill(pid, 'SIGCONT');
  }
}

/** A gateway's current shard map. */
async function view(gateway: number): Promise<ShardsView> {
  return (await gatewayShards(mesh.endpoints, mesh.endpoints.gateways[gateway]!)) as ShardsView;
}

/** Waits until the first gateway's map passes the check. */
async function viewThat(fits: (view: ShardsView) => void): Promise<ShardsView> {
  await patiently(async () => fits(await view(0)));
  return view(0);
}

async function statuses(): Promise<GatewayStatus[]> {
  const answers = await Promise.allSettled(mesh.endpoints.gateways.map((each) => gatewayStatus(mesh.endpoints, each)));
  return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
}

function takenOver(all: readonly GatewayStatus[]): number {
  return all.reduce((sum, { sharding }) => sum + (sharding?.takeovers.shards ?? 0), 0);
}

/** Adds a fourth gateway as an operator would. */
async function join4(): Promise<void> {
  const config = parse(readFileSync(join(mesh.dataDir, 'config', 'gateway-3.yaml'), 'utf8'));
  const port = mesh.portBase + 40;
  const peerPort = port + 1;
  const { siteKey } = config;
  const own = {
    ...config,
    id: 'gateway-4',
    dataDir: join(mesh.dataDir, 'gateway-4'),
    http: { ...config.http, port },
    store: { ...config.store, username: 'gateway-4', password: loginPassword(siteKey, 'gateway', 'gateway-4') },
    agreement: { ...config.agreement, listen: { ...config.agreement.listen, port: peerPort } },
    time: {},
  };
  const file = join(mesh.dataDir, 'config', 'gateway-4.yaml');
  writeFileSync(file, stringify(own));
  const added = await lattice(
    ...['gateway', 'add', 'gateway-4', `127.0.0.1:${peerPort}`, '--learner', '--data', mesh.dataDir],
  );
  expect(added).toMatchObject({ code: 0 });
  await mesh.start('gateway-4');
}

const since = (startMs: number): string => `after ${Math.round(performance.now() - startMs)} ms`;

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { entryOf } from '../../bin/launcher/entry.js';
import { gatewayStatus } from '../../cli/clients/gateway-api.ts';
import { derivedPassword, issuedPassword } from '../../core/auth/index.ts';
import { eventually } from '../support/eventually.ts';
import { freeze } from '../support/freeze.ts';
import { isRunning, TestMesh } from '../support/mesh.ts';
import { archiveData } from './releases.ts';
import {
  ARTIFACT,
  command,
  connectTo,
  DEVICES,
  type Device,
  QUEUED,
  type Recorded,
  RUNS,
  type Run,
  readingsOf,
  sessionsOf,
  spawnShim,
  storedRows,
} from './scenario.ts';

const TIMEOUT_MS = 60_000;
const ISSUED_SINCE_S = 1_700_000_000;
const READ_COMMANDS = ['kv get app/ --prefix', 'shadow get pump', 'artifact ls', 'dead-letter list', 'audit list'];

/** Runs the checkout's mesh and shim, kills them with readings at every hop, and archives the data folder. Needs GNU tar. */
export async function recordData(checkout: string, archive: string): Promise<void> {
  const mesh = await TestMesh.prepare();
  mesh.entry = entryOf(checkout);
  try {
    await mesh.up('--brokers', '2', '--gateways', '2', '--no-demo');
    const recorded = credentialsOf(mesh);
    await store(mesh, recorded, 'in-chunk');
    await command(mesh, 'store', 'compact');
    await writeState(mesh, recorded, 'stopped');
    await command(mesh, 'device', 'lock-out', 'stolen');
    await mesh.interrupt();
    assert.equal(globSync('broker-*/checkpoint', { cwd: mesh.dataDir }).length, 2);

    await mesh.up('--no-demo');
    await writeState(mesh, recorded, 'killed');
    await command(mesh, 'device', 'lock-out', 'card', '--issued-since', String(ISSUED_SINCE_S));
    await publish(mesh, 'card', recorded.issued.valid, []);
    writeFileSync(join(mesh.dataDir, 'firmware.bin'), ARTIFACT);
    await command(mesh, 'artifact', 'put', 'firmware', join(mesh.dataDir, 'firmware.bin'));
    await writeDeadLetter(mesh, recorded);
    for (const line of READ_COMMANDS) recorded.outputs[line] = await command(mesh, ...line.split(' '));
    await store(mesh, recorded, 'in-journal');
    await killMidFlow(mesh, recorded);
    await fillShim(mesh, recorded);

    writeFileSync(join(mesh.dataDir, 'recorded.json'), JSON.stringify(recorded, null, 2));
    archiveData(mesh.dataDir, archive);
  } finally {
    await mesh.destroy();
  }
}

function credentialsOf(mesh: TestMesh): Recorded {
  const { siteKey, operator, reader } = JSON.parse(readFileSync(join(mesh.dataDir, 'secrets.json'), 'utf8'));
  const passwords: Recorded['passwords'] = { operator: operator.password, reader: reader.password };
  for (const device of [...DEVICES, ...RUNS.map((run) => `valve-${run}`), 'stolen', 'card', 'pump']) {
    passwords[device] = derivedPassword(siteKey, 'device', device);
  }
  const revoked = issuedPassword(siteKey, 'card', ISSUED_SINCE_S - 1);
  return { passwords, issued: { revoked, valid: issuedPassword(siteKey, 'card', ISSUED_SINCE_S) }, outputs: {} };
}

async function publish(
  mesh: TestMesh,
  device: string,
  password: string,
  payloads: object[],
  kind = 'state',
): Promise<void> {
  const { client } = await connectTo(mesh, { username: device, clientId: device, password });
  for (const payload of payloads) {
    await client.publishAsync(`mesh/v1/home/${device}/${kind}`, JSON.stringify(payload), { qos: 1 });
  }
  await client.endAsync();
}

function publishReadings(mesh: TestMesh, { passwords }: Recorded, device: Device): Promise<void> {
  const readings = readingsOf(device).map((reading, index) => ({ ...reading, seq: index + 1, boot: 'first' }));
  return publish(mesh, device, passwords[device]!, readings);
}

async function store(mesh: TestMesh, recorded: Recorded, device: Device): Promise<void> {
  await publishReadings(mesh, recorded, device);
  await eventually(
    async () => assert.equal((await storedRows(mesh, device)).length, readingsOf(device).length),
    TIMEOUT_MS,
  );
}

async function writeState(mesh: TestMesh, { passwords }: Recorded, run: Run): Promise<void> {
  await publish(mesh, 'pump', passwords['pump']!, [{ state: { reported: { [run]: 1 } } }], 'shadow/update');
  await command(mesh, 'kv', 'put', `app/${run}`, `value ${run}`);
  await command(mesh, 'shadow', 'set', 'pump', run, '2');
  const { client: operator } = await connectTo(mesh, { username: 'operator', password: passwords['operator']! });
  await operator.publishAsync(`homeassistant/retained/${run}`, run, { qos: 1, retain: true });
  for (const { username, clientId, topic } of sessionsOf(run)) {
    const { client } = await connectTo(mesh, { username, clientId, password: passwords[username]!, clean: false });
    await client.subscribeAsync(topic, { qos: 2 });
    await client.endAsync();
    for (const { payload, qos } of QUEUED) await operator.publishAsync(topic, payload, { qos });
  }
  await operator.endAsync();
}

/** Causes a dead letter by publishing truncated JSON. */
async function writeDeadLetter(mesh: TestMesh, { passwords }: Recorded): Promise<void> {
  const { client } = await connectTo(mesh, { username: 'pump', password: passwords['pump']! });
  await client.publishAsync('mesh/v1/home/pump/state', '{"level":', { qos: 1 });
  await client.endAsync();
  await eventually(
    async () => assert.match(JSON.stringify(await command(mesh, 'dead-letter', 'list')), /pump/),
    TIMEOUT_MS,
  );
}

/** Kills the processes from the store backwards, and publishes before each step so that readings wait at each hop. */
async function killMidFlow(mesh: TestMesh, recorded: Recorded): Promise<void> {
  const { endpoints } = mesh;
  const kill = (processes: { pid: number }[]): void => {
    for (const { pid } of processes) process.kill(pid, 'SIGKILL');
  };
  // Freeze the supervisor, so that it does not restart the killed processes.
  await freeze(mesh.pid);
  try {
    kill([endpoints.store]);
    await publishReadings(mesh, recorded, 'in-gateway');
    await eventually(async () => {
      const statuses = await Promise.all(endpoints.gateways.map((gateway) => gatewayStatus(endpoints, gateway)));
      assert.equal(
        statuses.reduce((sum, { account }) => sum + account.buffered, 0),
        readingsOf('in-gateway').length,
      );
    }, TIMEOUT_MS);
    kill(endpoints.gateways);
    await publishReadings(mesh, recorded, 'in-broker');
    // Wait a fixed time for the brokers to journal the gateways' acknowledgements, which nothing reports. Until then they hold a
    // copy of the `in-gateway` readings.
    await new Promise((resolve) => setTimeout(resolve, 2_000));
    kill(endpoints.brokers);
  } finally {
    kill([mesh]);
  }
  await eventually(() => assert(!isRunning(mesh.pid)));
}

async function fillShim(mesh: TestMesh, { passwords }: Recorded): Promise<void> {
  const { shim, socketPath } = spawnShim(mesh, passwords['in-shim']!);
  const exited = once(shim, 'exit');
  try {
    await once(shim, 'message');
    const socket = createConnection(socketPath);
    for (const reading of readingsOf('in-shim')) {
      socket.write(`${JSON.stringify(reading)}\n`);
      assert.equal(String(await once(socket, 'data')), 'ok\n');
    }
    socket.destroy();
  } finally {
    shim.kill('SIGKILL');
    await exited;
  }
}

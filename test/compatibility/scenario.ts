import { type ChildProcess, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type IClientOptions, type MqttClient } from 'mqtt';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { ENTRY, lattice, run, type TestMesh } from '../support/mesh.ts';

/* What the recorder writes and the tests expect. Recorded fixtures depend on these values: add, but do not change. */

/** One device for each place that holds readings when the mesh is killed. */
export const DEVICES = ['in-chunk', 'in-journal', 'in-gateway', 'in-broker', 'in-shim'] as const;
export type Device = (typeof DEVICES)[number];

const FIRST_TS_MS = Date.UTC(2025, 0, 1);

export function readingsOf(device: Device): { ts: number; temperature: number; door: boolean; note: string }[] {
  return Array.from({ length: 10 }, (_, index) => ({
    ts: FIRST_TS_MS + index * 1_000,
    temperature: DEVICES.indexOf(device) * 10 - 5 + index / 10,
    door: index % 2 === 0,
    note: `Küche "${index}"`,
  }));
}

/** The first run stops cleanly, which leaves its state in checkpoints; the second is killed, which leaves it in journals. */
export const RUNS = ['stopped', 'killed'] as const;
export type Run = (typeof RUNS)[number];

/** The persistent sessions created in a run. Each has the messages of QUEUED waiting. */
export function sessionsOf(name: Run): { username: string; clientId: string; topic: string }[] {
  return [
    { username: `valve-${name}`, clientId: `valve-${name}`, topic: `mesh/v1/home/valve-${name}/cmd` },
    { username: 'reader', clientId: `dashboard-${name}`, topic: `homeassistant/queued/${name}` },
  ];
}

export const QUEUED = [
  { payload: 'first', qos: 1 },
  { payload: 'second', qos: 2 },
  { payload: 'third', qos: 1 },
] as const;

export const ARTIFACT = 'firmware image\n';

/** Values that the release generated; stored in the fixture as recorded.json. */
export interface Recorded {
  /** Passwords by user name. Device passwords are derived from the site key. */
  passwords: Record<string, string>;
  /** Passwords of the device `card`, issued before and after its lock-out. */
  issued: { revoked: string; valid: string };
  /** JSON output, by command line. */
  outputs: Record<string, unknown[]>;
}

/** Runs a command of the mesh's own version, with --json. */
export function tryCommand({ entry, dataDir }: TestMesh, ...args: string[]): ReturnType<typeof run> {
  const all = [...args, '--json', '--data', dataDir];
  return entry === ENTRY ? lattice(...all) : run(process.execPath, [entry, ...all]);
}

/** Runs a command with --json and returns the values that it printed. Throws when it fails. */
export async function command(mesh: TestMesh, ...args: string[]): Promise<unknown[]> {
  const { code, stdout, stderr } = await tryCommand(mesh, ...args);
  if (code !== 0) throw new Error(`lattice ${args.join(' ')} exited with ${code}: ${stdout}${stderr}`);
  return stdout
    .split(/\n(?=[{[])/)
    .filter(Boolean)
    .map((text) => JSON.parse(text));
}

export interface Connection {
  client: MqttClient;
  sessionPresent: boolean;
  messages: { topic: string; payload: string; qos: number; retain: boolean }[];
}

/** Rejects with MQTT.js's error, whose `code` is the CONNACK return code. */
export function connectTo(mesh: TestMesh, options: IClientOptions, broker = 0): Promise<Connection> {
  const { host, port } = mesh.broker(broker);
  const client = connect({ host, port, reconnectPeriod: 0, ...options });
  const messages: Connection['messages'] = [];
  client.on('message', (topic, bytes, { qos, retain }) => messages.push({ topic, payload: `${bytes}`, qos, retain }));
  return new Promise((resolve, reject) => {
    client.on('connect', ({ sessionPresent }) => resolve({ client, sessionPresent, messages }));
    client.on('error', reject);
    client.on('close', () => reject(new Error('The connection closed before CONNACK.')));
  });
}

/** Rows of time, temperature, door, note and sequence number. */
export async function storedRows(mesh: TestMesh, device: Device): Promise<unknown[][]> {
  const query = `SELECT temperature, door, note_text, seq FROM reading WHERE device = '${device}' AND temperature > -100`;
  return (await queryStore(mesh.endpoints, query))[0]?.values ?? [];
}

/** Starts the shim of `in-shim`, without sensors. It sends an IPC message when it is ready. */
export function spawnShim(mesh: TestMesh, password: string): { shim: ChildProcess; socketPath: string } {
  const file = join(mesh.dataDir, 'config', 'in-shim.yaml');
  const socketPath = join(mesh.dataDir, 'shim.sock');
  const { host, port } = mesh.broker(0);
  const config = {
    device: 'in-shim',
    username: 'in-shim',
    password,
    brokers: [`mqtt://${host}:${port}`],
    dataDir: join(mesh.dataDir, 'shim'),
    sysfsRoot: join(mesh.dataDir, 'no-sensors'),
    drivers: { disk: false },
    socketPath,
  };
  writeFileSync(file, JSON.stringify(config));
  const args = [mesh.entry, 'shim', '--config', file];
  return { shim: spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] }), socketPath };
}

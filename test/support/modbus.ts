import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import type { Table } from '../../core/inputs/modbus/index.ts';
import { eventually } from './eventually.ts';
import { freePorts } from './free-port.ts';
import type { Peer } from './peers.ts';

export const MODBUS_PEERS: Peer[] = [
  '/usr/lib/python3/dist-packages/pymodbus',
  '/usr/lib/python3/dist-packages/serial_asyncio',
  'socat',
];

/** By unit, table and first address: `{ 1: { input: { 0: float32(230.1) }, coil: { 3: [1] } } }`. Other addresses get exception 2. */
export type Units = Record<number, { [Name in Table]?: Record<number, number[]> }>;

export interface ModbusServer {
  port: number;
  /** Serves the same units with RTU frames. */
  rtuPort: number;
  url(unit?: number): string;
  rtuOverTcpUrl(unit?: number): string;
  /** Plugs in a serial line at `path`, for `rtu://${path}`. Resolves with a function that unplugs it. */
  serial(path: string): Promise<() => Promise<void>>;
  set(units: Units): Promise<void>;
  get(unit: number, table: Table, address: number, count?: number): Promise<number[]>;
  /** Exactly these units stop responding. A unit that was never set does not respond either. */
  offline(...units: number[]): Promise<void>;
  /** Holds back the next response, and sends it just before the one after. */
  holdNextResponse(): Promise<void>;
  /** The requests since the last call. */
  requests(): Promise<[unit: number, code: number, address: number, count: number][]>;
  /** How many connections it has accepted. */
  connections(): Promise<number>;
  stop(): Promise<void>;
}

/** The registers of a float32, high word first. */
export function float32(...values: number[]): number[] {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [at, value] of values.entries()) bytes.writeFloatBE(value, 4 * at);
  return Array.from({ length: 2 * values.length }, (_, at) => bytes.readUInt16BE(2 * at));
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill();
  await once(child, 'exit');
}

/** Starts pymodbus on loopback. Pass an earlier server's ports to restart it. */
export async function startModbusServer(
  units: Units,
  ports?: { port: number; rtuPort: number },
): Promise<ModbusServer> {
  const [port, rtuPort] = ports ? [ports.port, ports.rtuPort] : ((await freePorts(2)) as [number, number]);
  const script = fileURLToPath(new URL('modbus-server.py', import.meta.url));
  const python = spawn('/usr/bin/python3', [script, `${port}`, `${rtuPort}`], { stdio: ['pipe', 'pipe', 'inherit'] });
  const children: ChildProcess[] = [python];
  const lines = createInterface({ input: python.stdout })[Symbol.asyncIterator]();
  const call = async <T>(...command: unknown[]): Promise<T> => {
    python.stdin.write(`${JSON.stringify(command)}\n`);
    const { value, done } = await lines.next();
    if (done) throw new Error('pymodbus has exited');
    return JSON.parse(value);
  };
  await call('set', units);
  return {
    port,
    rtuPort,
    url: (unit = 1) => `tcp://127.0.0.1:${port}/${unit}`,
    rtuOverTcpUrl: (unit = 1) => `rtu+tcp://127.0.0.1:${rtuPort}/${unit}`,
    async serial(path) {
      const line = [`PTY,link=${path},raw,echo=0`, `TCP:127.0.0.1:${rtuPort},nodelay`];
      const socat = spawn('socat', line, { stdio: 'ignore' });
      children.push(socat);
      await eventually(() => statSync(path));
      return () => end(socat);
    },
    set: (more) => call('set', more),
    get: (unit, table, address, count = 1) => call('get', unit, table, address, count),
    offline: (...silent) => call('offline', silent),
    holdNextResponse: () => call('hold'),
    requests: () => call('requests'),
    connections: () => call('connections'),
    stop: async () => void (await Promise.all(children.map(end))),
  };
}

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundleShim } from '../../firmware-shim/flash/shim-bundle.ts';
import { PlainBroker } from '../support/plain-broker.ts';
import { readOptions, runIn, TEXT, wholeNumber } from './program.ts';

const HELP = `What the shim of a card costs its machine: memory, and what is written to the disk for each reading.

Usage: npm run bench -- shim [--minutes N] [--folder DIR] [--json]

It runs as the service on a card does, with a reading every 5 s: with a broker, without one, and without one and without
\`buffer.wear: low\`. Bytes are those that the system counts, which are whole pages. Goals, checked after 10 minutes or more:
less than 60 MiB resident, and without a broker less than twice a reading's payload written.

  --minutes N   how long, 1 or more (default 11)
  --folder DIR  on the disk in question; a tmpfs writes nothing (default: that for temporary files)`;

const UNIT = new URL('../../firmware-shim/flash/card/lattice-shim.service', import.meta.url);
const SETTLE_MS = 15_000;
const INTERVAL_MS = 5_000;
const GOAL = { residentMib: 60, writtenPerPayload: 2, minutes: 10 } as const;

const options = readOptions(HELP, { minutes: TEXT, folder: TEXT });
const minutes = wholeNumber('minutes', options.minutes, 11);

interface Case {
  name: string;
  wear: 'low' | 'normal';
  hasBroker: boolean;
}
const CASES: readonly Case[] = [
  { name: 'with a broker', wear: 'low', hasBroker: true },
  { name: 'without a broker', wear: 'low', hasBroker: false },
  { name: 'without a broker, wear: normal', wear: 'normal', hasBroker: false },
];

await runIn(options.folder ?? tmpdir(), 'shim', async (folder) => {
  const program = join(folder, 'shim.mjs');
  writeFileSync(program, await bundleShim());
  const broker = await new PlainBroker().start();
  const running = CASES.map((of) => ({
    of,
    child: startShim(of, program, join(folder, `${CASES.indexOf(of)}`), broker.url),
  }));
  process.once('exit', () => {
    for (const { child } of running) child.kill('SIGKILL');
  });
  await sleep(SETTLE_MS);
  const before = running.map(({ child }) => writtenBytes(child));
  const startMs = performance.now();
  await sleep(minutes * 60_000);
  const readings = (performance.now() - startMs) / INTERVAL_MS;
  const payloads = broker.received.filter(({ kind }) => kind === 'state').map(({ payload }) => payload.length);
  const payloadBytes = payloads.reduce((sum, bytes) => sum + bytes, 0) / payloads.length;
  const rows = running.map(({ of, child }, at) => ({
    case: of.name,
    residentMib: Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1]) / 1_024,
    writtenBytes: (writtenBytes(child) - (before[at] as number)) / readings,
    payloadBytes,
  }));
  for (const row of rows) {
    const { residentMib, writtenBytes: written } = row;
    const text = `${row.case}: ${residentMib.toFixed(1)} MiB resident, ${Math.round(written)} bytes written for a reading of ${Math.round(payloadBytes)}`;
    process.stdout.write(`${options.json ? JSON.stringify(row) : text}\n`);
  }
  const [, away] = rows;
  const isMissed =
    rows.some(({ residentMib }) => residentMib >= GOAL.residentMib) ||
    (away?.writtenBytes ?? 0) >= GOAL.writtenPerPayload * payloadBytes;
  if (minutes >= GOAL.minutes && isMissed) process.exitCode = 1;
  await broker.kill();
});

function startShim({ wear, hasBroker }: Case, program: string, folder: string, brokerUrl: string): ChildProcess {
  const unit = readFileSync(UNIT, 'utf8');
  const flags = (/^ExecStart=\S+ (.*) \S+shim\.mjs/m.exec(unit)?.[1] ?? '').split(' ');
  const environment = (/^Environment=(.*)$/m.exec(unit)?.[1] ?? '').split(' ').map((pair) => pair.split('='));
  mkdirSync(folder);
  const config = {
    device: 'pi',
    brokers: [hasBroker ? brokerUrl : 'mqtt://127.0.0.1:1'],
    intervalMs: INTERVAL_MS,
    dataDir: join(folder, 'data'),
    socketPath: join(folder, 'readings.sock'),
    buffer: { wear },
    time: { waitMsMax: 0 },
  };
  writeFileSync(join(folder, 'shim.yaml'), JSON.stringify(config));
  return spawn(process.execPath, [...flags, program, '--config', join(folder, 'shim.yaml')], {
    stdio: 'ignore',
    env: { ...process.env, ...Object.fromEntries(environment) },
  });
}

function writtenBytes({ pid }: ChildProcess): number {
  return Number(/^write_bytes: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

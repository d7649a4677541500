import { type ChildProcess, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Endpoints } from '../core/site/local-mesh/index.ts';
import type { DeviceLogin, SiteOptions, TestSite } from './testing-api.d.ts';

/** Blocks of ten ports, below the range from which systems take the ports of outgoing connections. */
const PORTS = { first: 10_000, blocks: 200, size: 10 };
const ATTEMPTS_MAX = 10;
/** The variables that a test site inherits. The others could point it at the user's real site or store. */
const INHERITED = /^(?!LATTICE_)|^LATTICE_(NODE_MIRROR|LOG_LEVEL)$/;

type Output = { stdout: string; stderr: string };
type Running = { child: ChildProcess; output: Output; ended: Promise<Output> };

export async function startSite(options: SiteOptions = {}): Promise<TestSite> {
  // The node checks its ports itself. A check beforehand would race with the sites of parallel test files.
  for (let attempt = 1; ; attempt++) {
    try {
      return await startOn(options.portBase ?? PORTS.first + PORTS.size * randomInt(PORTS.blocks), options);
    } catch (error) {
      const isTaken = (error as Partial<Output>).stderr?.includes('PORT_TAKEN');
      if (!isTaken || options.portBase !== undefined || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

async function startOn(portBase: number, { name = 'home' }: SiteOptions): Promise<TestSite> {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-test-'));
  const dataDir = join(folder, 'site');
  const commands: Running[] = [];
  let stopping: Promise<void> | undefined;
  const start = (args: string[], ...flags: string[]): Running => {
    if (stopping !== undefined) throw new Error('The site is stopped.');
    const at = args.includes('--') ? args.indexOf('--') : args.length;
    const command = lattice(args.toSpliced(at, 0, ...flags, '--data', dataDir));
    commands.push(command);
    command.child.once('close', () => commands.splice(commands.indexOf(command), 1));
    return command;
  };
  const stop = async (): Promise<void> => {
    // The node is last, so that a command such as `sim` can finish.
    for (const { child, ended } of commands.toReversed()) {
      child.kill();
      await ended.catch(() => {});
    }
    rmSync(folder, { recursive: true, force: true });
  };
  const json = async <Result>(...args: string[]): Promise<Result> =>
    JSON.parse((await start(args, '--json').ended).stdout);

  const node = start(['serve', '--site', name, '--port-base', String(portBase), '--json']);
  const { brokers, gateways, username, password, console } = await readiness(node).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  const [{ host, port, wsPort }, { http }] = [...brokers, ...gateways] as [
    Endpoints['brokers'][0],
    Endpoints['gateways'][0],
  ];
  return {
    name,
    dataDir,
    consoleUrl: console,
    login: { url: `mqtt://${host}:${port}`, wsUrl: `ws://${host}:${wsPort}`, apiUrl: http, username, password },
    async addDevice(device) {
      const login = await json<DeviceLogin>('device', 'add', device);
      return { ...login, dataDir: mkdtempSync(join(folder, 'device-')) };
    },
    run: async (...args) => start(args).ended,
    json,
    stop: () => (stopping ??= stop()),
  };
}

/** The addresses that `lattice serve --json` prints once it is ready. */
function readiness({ child, output, ended }: Running): Promise<Endpoints> {
  return new Promise<string>((resolve, reject) => {
    child.stdout?.on('data', () => output.stdout.endsWith('\n') && resolve(output.stdout));
    ended.then(() => reject(new Error('The site was stopped before it was ready.')), reject);
  }).then(JSON.parse);
}

/** Starts the package's own `lattice`, which finds a Node.js that is new enough, and exits when this process does. */
function lattice(args: string[]): Running {
  const program = join(createRequire(import.meta.url).resolve('lattice-mesh/package.json'), '../bin/lattice.js');
  const inherited = Object.entries(process.env).filter(([name]) => INHERITED.test(name));
  const env = { ...Object.fromEntries(inherited), LATTICE_LAUNCHER_PID: String(process.pid) };
  const child = spawn(process.execPath, [program, ...args], { env, stdio: ['ignore', 'pipe', 'pipe'] });
  const output = { stdout: '', stderr: '' };
  for (const stream of ['stdout', 'stderr'] as const)
    child[stream].setEncoding('utf8').on('data', (text: string) => (output[stream] += text));
  const ended = new Promise<Output>((resolve, reject) => {
    child.once('error', reject).once('close', (exitCode, signal) => {
      // A command that `stop` ended has not failed.
      if (exitCode === 0 || child.killed) return resolve(output);
      const message = `\`lattice ${args[0]}\` exited with ${exitCode ?? signal}: ${(output.stderr || output.stdout).trim()}`;
      reject(Object.assign(new Error(message), { exitCode, ...output }));
    });
  });
  return { child, output, ended };
}

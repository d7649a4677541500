import { type ChildProcess, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Endpoints } from '../core/site/local-mesh/index.ts';
import { type Login, openSite, type Site } from './index.ts';

export interface SiteOptions {
  /** The site's name, as in its topics. Default: `home`. */
  name?: string | undefined;
  /** The first of ten consecutive ports. Default: any that are free. */
  portBase?: number | undefined;
  /** A site file, or a folder with a site.yaml, to apply before the site is returned. */
  apply?: string | undefined;
}

/** The options that `connect` needs. */
export interface DeviceLogin extends Login {
  url: string;
  username: string;
  password: string;
  site: string;
  device: string;
  topic: string;
  /** Inside the site's temporary folder. */
  dataDir: string;
}

/** A client for the site, with the operator's login. `await using` stops the site. */
export interface TestSite extends Site {
  readonly dataDir: string;
  /** A link that logs in to the console, for an hour. `json('credentials')` has a new one. */
  readonly consoleUrl: string;
  /** The operator's login, for `subscribe` and `history`. */
  readonly login: Readonly<{ url: string; wsUrl: string; apiUrl: string; username: string; password: string }>;
  /** Runs `lattice device add`. */
  addDevice(name: string): Promise<DeviceLogin>;
  /**
   * Runs a `lattice` command against this site, in the current folder and without a shell: `run('device', 'list')`.
   * Unless it exits with 0, rejects with an Error that also has `exitCode`, `stdout` and `stderr`.
   */
  run(...args: string[]): Promise<{ stdout: string; stderr: string }>;
  /** Like `run`, but adds `--json` and parses the output. */
  json<Result = unknown>(...args: string[]): Promise<Result>;
  /** Stops the site and its running commands, and deletes its data. Close devices and subscriptions first. Idempotent. */
  stop(): Promise<void>;
}

/** Blocks of ten ports, below the range from which systems take the ports of outgoing connections. */
const PORTS = { first: 10_000, blocks: 200, size: 10 };
const ATTEMPTS_MAX = 10;
/** The variables that a test site inherits. The others could point it at the user's real site or store. */
const INHERITED = /^(?!LATTICE_)|^LATTICE_(NODE_MIRROR|LOG_LEVEL)$/;

type Output = { stdout: string; stderr: string };
type Running = { child: ChildProcess; output: Output; ended: Promise<Output> };

/**
 * Starts an empty site on loopback, as `lattice serve` in a child process with a temporary data folder. It ends with this process at the
 * latest. Rejects as `TestSite.run` does.
 */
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

async function startOn(portBase: number, { name = 'home', apply }: SiteOptions): Promise<TestSite> {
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
  let closeClient: Site['close'] | undefined;
  const stop = async (): Promise<void> => {
    await closeClient?.();
    // The node is last, so that a command such as `sim` can finish.
    for (const { child, ended } of commands.toReversed()) {
      child.kill();
      await ended.catch(() => {});
    }
    rmSync(folder, { recursive: true, force: true });
  };
  const json = async <Result>(...args: string[]): Promise<Result> =>
    JSON.parse((await start(args, '--json').ended).stdout);

  const fail = (error: unknown): Promise<never> => stop().then(() => Promise.reject(error));

  const node = start([
    'serve',
    '--site',
    name,
    '--port-base',
    String(portBase),
    '--json',
    ...(apply ? ['--apply', apply] : []),
  ]);
  const { brokers, gateways, username, password, console } = await readiness(node).catch(fail);
  const [{ host, port, wsPort }, { http }] = [...brokers, ...gateways] as [
    Endpoints['brokers'][0],
    Endpoints['gateways'][0],
  ];
  const login = { url: `mqtt://${host}:${port}`, wsUrl: `ws://${host}:${wsPort}`, apiUrl: http, username, password };
  const client = await openSite(login).catch(fail);
  closeClient = client.close;
  return {
    ...client,
    dataDir,
    consoleUrl: console,
    login,
    async addDevice(device) {
      const login = await json<DeviceLogin>('device', 'add', device);
      return { ...login, dataDir: mkdtempSync(join(folder, 'device-')) };
    },
    run: async (...args) => start(args).ended,
    json,
    stop: () => (stopping ??= stop()),
    [Symbol.asyncDispose]: () => (stopping ??= stop()),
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

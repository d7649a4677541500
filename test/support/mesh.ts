import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Endpoints, endpointsSchema } from '../../core/site/local-mesh/index.ts';
import { ENTRY } from './entry.ts';
import { freePortBase } from './free-port.ts';
import { type CommandResult, TestCommand } from './in-process/command.ts';
import { untilReady } from './ready.ts';
import { withSnapshot } from './startup-snapshot.ts';

export { ENTRY, ROOT, SOURCE_ENTRY } from './entry.ts';

/** These run services or start processes, and rely on their own process's exit to end them. */
const NEEDS_PROCESS =
  /^(up|serve|broker|console|shim|sim|chaos|lock|(gateway|store) (run|--config)|time serve)\b(?!.*--help)/;

/** Runs a command to completion, in this process if it can. A benchmark's commands always get their own. */
export function lattice(...args: string[]): Promise<CommandResult> {
  return NEEDS_PROCESS.test(args.join(' ')) || !process.env['VITEST']
    ? latticeProcess(...args)
    : new TestCommand(args).ended;
}

/** Runs a command in a new process, which has loaded no encryption key and trusts no site's CA. */
export async function latticeProcess(...args: string[]): Promise<CommandResult> {
  const child = spawn(process.execPath, [ENTRY, ...args], { stdio: ['ignore', 'pipe', 'pipe'], env: withSnapshot() });
  return collect(child);
}

/** Runs a program to completion, with `input` on its standard input. */
export async function run(
  program: string,
  args: readonly string[],
  input?: string | Uint8Array,
  options: Pick<SpawnOptions, 'cwd' | 'env'> = {},
): Promise<CommandResult> {
  const isLattice = program === process.execPath && /lattice\.[jt]s$/.test(args[0] ?? '');
  const env = isLattice ? withSnapshot(options.env) : options.env;
  const child = spawn(program, args, { ...options, env, stdio: ['pipe', 'pipe', 'pipe'] });
  child.stdin?.end(input);
  return collect(child);
}

async function collect(child: ChildProcess): Promise<CommandResult> {
  let stdout = '';
  let stderr = '';
  child.stdout?.on('data', (chunk) => {
    stdout += chunk;
  });
  child.stderr?.on('data', (chunk) => {
    stderr += chunk;
  });
  const [code] = (await once(child, 'close')) as [number | null];
  return { code, stdout, stderr };
}

/** A mesh of real processes, started as a user does. */
export class TestMesh {
  readonly dataDir: string;
  readonly portBase: number;
  endpoints!: Endpoints;
  /** Added to the environment of its processes. */
  env: Record<string, string> = {};
  /** The program that is started; another checkout's for compatibility tests. */
  entry = ENTRY;
  command: 'up' | 'serve' = 'up';
  /** Its standard error over all starts, where `serve` logs. */
  stderr = '';
  #child: ChildProcess | undefined;

  protected constructor(dataDir: string, portBase: number) {
    this.dataDir = dataDir;
    this.portBase = portBase;
  }

  static async start(...args: string[]): Promise<TestMesh> {
    const mesh = await TestMesh.prepare();
    await mesh.up(...args);
    return mesh;
  }

  /** Creates a mesh without starting it. */
  static async prepare(folder = tmpdir()): Promise<TestMesh> {
    return new TestMesh(mkdtempSync(join(folder, 'lattice-mesh-')), await freePortBase());
  }

  /** Writes settings.yaml, which takes effect at the next start. */
  configure(settings: object): void {
    writeFileSync(join(this.dataDir, 'settings.yaml'), JSON.stringify(settings));
  }

  /** Starts or restarts the mesh on the same data and ports, and waits until its site is ready. A benchmark times that itself. */
  async up(...args: string[]): Promise<void> {
    await this.launch(...args);
    if (process.env['VITEST']) await untilReady(this.endpoints);
  }

  /** Like `up`, but waits only for the printed endpoints: for a site that cannot become ready, or a test of its first moments. */
  async launch(...args: string[]): Promise<void> {
    const env = { ...process.env, ...this.env };
    const child = spawn(process.execPath, [this.entry, ...this.startArgs, ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: withSnapshot(env),
    });
    this.#child = child;
    let stderr = '';
    child.stderr?.on('data', (chunk) => {
      stderr += chunk;
      this.stderr += chunk;
    });
    const firstLine = once(createInterface({ input: child.stdout as NodeJS.ReadableStream }), 'line');
    const [line] = (await Promise.race([
      firstLine,
      once(child, 'exit').then(([code]) => {
        throw new Error(`lattice ${this.command} ended with code ${code}: ${stderr}`);
      }),
    ])) as [string];
    this.endpoints = endpointsSchema.parse(JSON.parse(line));
  }

  protected get startArgs(): string[] {
    return [this.command, '--json', '--data', this.dataDir, '--port-base', String(this.portBase)];
  }

  /** The standard output of a command that must succeed. `line` is split at spaces, and `more` is not. */
  async cli(line: string, ...more: string[]): Promise<string> {
    const { code, stdout, stderr } = await lattice(...line.split(' '), ...more, '--data', this.dataDir);
    if (code !== 0) throw new Error(`lattice ${line} exited with ${code}: ${stdout}${stderr}`);
    return stdout;
  }

  async json(line: string, ...more: string[]) {
    return JSON.parse(await this.cli(line, ...more, '--json'));
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  /** Ctrl-C; resolves with the exit code. */
  async interrupt(): Promise<number | null> {
    const child = this.#child;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return child?.exitCode ?? null;
    const exited = once(child, 'exit');
    child.kill('SIGINT');
    const [code] = (await exited) as [number | null];
    return code;
  }

  async destroy(): Promise<void> {
    await this.interrupt();
    rmSync(this.dataDir, { recursive: true, force: true });
  }

  broker(index: number): Endpoints['brokers'][number] {
    return this.endpoints.brokers[index] as Endpoints['brokers'][number];
  }

  /** Arguments for Mosquitto's clients. */
  mosquittoArgs(brokerIndex: number): string[] {
    const { host, port } = this.broker(brokerIndex);
    return ['-h', host, '-p', String(port), '-u', this.endpoints.username, '-P', this.endpoints.password];
  }
}

export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { type Endpoints, loadEndpoints } from '../../../../core/site/local-mesh/index.ts';
import { type LocalMesh, runCommand } from '../operations.ts';
import { SteppedClocks } from '../stepped-clocks.ts';
import { createFolder, removeFolder, type ThrowawayOptions } from '../throwaway-mesh.ts';

const PORTS_PER_NODE = 10;
const START_TIMEOUT_MS = 300_000;

export interface Node {
  dataDir: string;
  /** The first of its ports, which is the broker's. */
  port: number;
  name?: string;
  process?: ChildProcess | undefined;
}

/** The `lattice serve` processes of a throwaway site. `dataDir` and `endpoints` are those of the first running node. */
export class Nodes implements LocalMesh {
  readonly folder: string;
  readonly entry: string;
  readonly env: NodeJS.ProcessEnv;
  /** Rejects when a node exits by itself. */
  readonly crash = Promise.withResolvers<never>();
  all: Node[] = [];
  clockOffsetMs = 0;
  readonly #options: ThrowawayOptions & { portBase: number };
  readonly #clocks: SteppedClocks;
  #disks = 0;

  constructor(options: ThrowawayOptions & { portBase: number }) {
    this.#options = options;
    this.entry = options.entry;
    this.folder = createFolder(options.tempDir);
    mkdirSync(join(this.folder, 'logs'));
    this.#clocks = new SteppedClocks(this.folder);
    const cache = join(this.folder, 'cache');
    this.env = { NODE_COMPILE_CACHE: cache, ...process.env, ...this.#clocks.env, LATTICE_CHAOS_PROCESS: 'site' };
    process.once('exit', () => this.running.map((node) => node.process?.kill('SIGKILL')));
  }

  get running(): Node[] {
    return this.all.filter((node) => node.process !== undefined);
  }

  get dataDir(): string {
    return (this.running[0] ?? this.all[0])!.dataDir;
  }

  get endpoints(): Endpoints {
    return loadEndpoints(this.dataDir);
  }

  /** Adds a machine with an empty disk. */
  add(): Node {
    let port = this.#options.portBase;
    while (this.all.some((node) => node.port === port)) port += PORTS_PER_NODE;
    const node = { dataDir: join(this.folder, `disk-${++this.#disks}`), port };
    this.all.push(node);
    return node;
  }

  async start(node: Node, ...flags: string[]): Promise<void> {
    const log = openSync(join(this.folder, 'logs', `port-${node.port}.log`), 'a');
    const args = [this.entry, 'serve', '--json', '--data', node.dataDir, '--port-base', `${node.port}`, ...flags];
    args.push('--roles', 'broker,gateway,store');
    const child = spawn(process.execPath, args, { env: this.env, stdio: ['ignore', 'pipe', log] });
    closeSync(log);
    node.process = child.once('exit', (code, signal) => {
      if (node.process !== child) return;
      node.process = undefined;
      this.crash.reject(new Error(`the node on port ${node.port} exited with ${code ?? signal}; see --logs`));
    });
    await once(child.stdout!, 'data', { signal: AbortSignal.timeout(START_TIMEOUT_MS) });
    const { id } = loadEndpoints(node.dataDir).brokers.find(({ port }) => port === node.port)!;
    node.name = id.replace('broker', 'node');
  }

  async stop(nodes: readonly Node[], signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const exits = nodes.map((node) => node.process?.kill(signal) && once(node.process, 'exit'));
    for (const node of nodes) node.process = undefined;
    await Promise.all(exits);
  }

  /** Makes the system clocks of all nodes wrong by this much. */
  setClocks(offsetMs: number): void {
    this.clockOffsetMs = offsetMs;
    this.#clocks.set(['site'], offsetMs);
  }

  /** Runs a `lattice` command, and returns its output. Throws unless it succeeds. */
  async command(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await runCommand(this, ...args);
    if (code !== 0) throw new Error(`lattice ${args[0]}: ${stderr.trim()}`);
    return stdout.trim();
  }

  async destroy(): Promise<void> {
    await this.stop(this.all);
    removeFolder(this.folder, this.#options.logs);
  }
}

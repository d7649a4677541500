import assert from 'node:assert';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadSecrets, saveEndpoints } from '../../../core/local-mesh/index.ts';
import { HttpSite, OPERATOR } from '../../gateway/cluster/coordination/http-cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { TestClock, TestCommand } from '../../support/in-process/index.ts';
import { ENTRY, lattice } from '../../support/mesh.ts';

type Tail<List extends unknown[]> = List extends [unknown?, ...infer Rest] ? Rest : never;

/** A cluster of three gateways, and a data folder that points the CLI at them. */
export class CliSite {
  readonly gateways: HttpSite;
  readonly data: string;
  readonly #running = new Set<ChildProcess>();

  private constructor(gateways: HttpSite, data: string) {
    this.gateways = gateways;
    this.data = data;
  }

  static async start(...parts: Tail<Parameters<typeof HttpSite.start>>): Promise<CliSite> {
    const gateways = await HttpSite.start(3, ...parts);
    const data = await mkdtemp(join(tmpdir(), 'lattice-cli-'));
    await loadSecrets(data);
    await saveEndpoints(data, {
      ready: true,
      brokers: [],
      gateways: gateways.raft.all.map(({ name }) => ({ id: name, http: gateways.url(name), pid: 0 })),
      store: { url: 'http://127.0.0.1:1', db: 'lattice', pid: 0 },
      console: '',
      ...OPERATOR,
      site: 'home',
      dataDir: data,
    });
    return new CliSite(gateways, data);
  }

  /** Like `start`, on a TestClock that lasts until `stop`. */
  static startOnTestClock(...parts: Parameters<typeof CliSite.start>): Promise<CliSite> {
    const clock = TestClock.install();
    return CliSite.start(...parts).catch((error) => {
      clock.uninstall();
      throw error;
    });
  }

  /** Runs a command to completion. A TestClock advances through its retries and timeouts. */
  async run(command: string, ...args: string[]): ReturnType<typeof lattice> {
    const words = [...command.split(' '), '--data', this.data, ...args];
    if (TestClock.current === undefined) return lattice(...words);
    const running = new TestCommand(words);
    await eventually(() => assert(running.hasEnded, `lattice ${command} is still running`), 180_000);
    return running.ended;
  }

  /** Starts a long-running command. Its output so far is in `stdout`. */
  begin(command: string, ...args: string[]): Running {
    const child = spawn(process.execPath, [ENTRY, ...command.split(' '), '--data', this.data, ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#running.add(child);
    const running: Running = {
      stdout: '',
      stderr: '',
      kill: (signal) => child.kill(signal),
      ended: once(child, 'close').then(([code]) => code as number | null),
    };
    child.stdout.on('data', (chunk) => {
      running.stdout += chunk;
    });
    child.stderr.on('data', (chunk) => {
      running.stderr += chunk;
    });
    return running;
  }

  /** Simulates a crash of the leader, and resolves with its name. */
  async killLeader(): Promise<string> {
    const { name } = await this.gateways.raft.leader();
    await this.gateways.kill(name);
    return name;
  }

  async stop(): Promise<void> {
    for (const child of this.#running) child.kill('SIGKILL');
    await this.gateways.stop().finally(() => TestClock.current?.uninstall());
    await rm(this.data, { recursive: true, force: true });
  }
}

export interface Running {
  stdout: string;
  stderr: string;
  kill(signal: NodeJS.Signals): void;
  ended: Promise<number | null>;
}

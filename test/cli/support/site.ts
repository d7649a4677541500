import assert from 'node:assert';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { createSigningKey } from '../../../core/auth/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { loadSecrets, saveEndpoints } from '../../../core/site/local-mesh/index.ts';
import { RequestAudit } from '../../../gateway/api/index.ts';
import { type AuditAuthor, enrolAuthor } from '../../../gateway/cluster/audit-log/index.ts';
import type { Consensus } from '../../../gateway/cluster/bootstrap/index.ts';
import { HttpSite, OPERATOR } from '../../gateway/cluster/coordination/http-cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { TestClock, TestCommand } from '../../support/in-process/index.ts';
import { ENTRY, lattice } from '../../support/mesh.ts';

type Tail<List extends unknown[]> = List extends [unknown?, ...infer Rest] ? Rest : never;

/** A cluster of three gateways, and a data folder that points the CLI at them. */
export class CliSite {
  readonly gateways: HttpSite;
  readonly data: string;
  readonly #audits: RequestAudit[];
  readonly #running = new Set<ChildProcess>();

  private constructor(gateways: HttpSite, data: string, audits: RequestAudit[]) {
    this.#audits = audits;
    this.gateways = gateways;
    this.data = data;
  }

  static async start(...[timeOf, moreOf]: Tail<Parameters<typeof HttpSite.start>>): Promise<CliSite> {
    const data = await mkdtemp(join(tmpdir(), 'lattice-cli-'));
    const { siteKey } = await loadSecrets(data);
    const audits: RequestAudit[] = [];
    const gateways = await HttpSite.start(3, timeOf, async (member) => {
      const { name, coordinator } = member;
      const enrol = () => enrolAuthor({ group: coordinator, clock: systemClock }, siteKey, author);
      const author: AuditAuthor = { name, key: createSigningKey(), enrol };
      const parts = { agreement: { coordinator } as Consensus, author, clock: systemClock };
      const requestAudit = new RequestAudit(parts, join(data, `${name}-audit.json`), pino({ level: 'silent' }));
      audits.push(requestAudit);
      return { author, requestAudit, ...(await moreOf?.(member)) };
    });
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
    return new CliSite(gateways, data, audits);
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
    await Promise.all(this.#audits.map((audit) => audit.stop()));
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

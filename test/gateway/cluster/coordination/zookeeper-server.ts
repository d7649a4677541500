import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { eventually } from '../../../support/eventually.ts';
import { freePorts } from '../../../support/free-port.ts';
import { freeze } from '../../../support/freeze.ts';
import { ZOOKEEPER_JAR } from '../../../support/peers.ts';

const JVM = ['-Xmx128m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-XX:-UsePerfData', '-Xshare:auto'];
const PROPERTIES = ['admin.enableServer=false', 'jmx.log4j.disable=true', 'preAllocSize=1024'];
const MEMBERS = [0, 1, 2];

/** Three members of Debian's ZooKeeper on loopback. */
export class Ensemble {
  readonly endpoints: string[];
  readonly #folder = mkdtempSync(join(tmpdir(), 'lattice-zookeeper-'));
  readonly #ports: number[];
  readonly #children: ChildProcess[] = [];

  private constructor(ports: number[]) {
    this.#ports = ports;
    this.endpoints = MEMBERS.map((at) => `127.0.0.1:${ports[at]}`);
    const servers = MEMBERS.map((at) => `server.${at + 1}=127.0.0.1:${ports[3 + at]}:${ports[6 + at]}`);
    for (const at of MEMBERS) {
      const dataDir = join(this.#folder, String(at));
      mkdirSync(dataDir);
      writeFileSync(join(dataDir, 'myid'), String(at + 1));
      const own = [`dataDir=${dataDir}`, `clientPort=${ports[at]}`, 'clientPortAddress=127.0.0.1'];
      writeFileSync(`${dataDir}.cfg`, [...own, 'tickTime=1000', 'initLimit=20', 'syncLimit=10', ...servers].join('\n'));
    }
  }

  static async start(): Promise<Ensemble> {
    const ensemble = new Ensemble(await freePorts(9));
    await ensemble.heal();
    return ensemble;
  }

  /** Starts the members that are not running, and waits until all three serve. */
  async heal(): Promise<void> {
    const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain';
    const flags = [...JVM, ...PROPERTIES.map((each) => `-Dzookeeper.${each}`), '-cp', ZOOKEEPER_JAR, main];
    for (const at of MEMBERS.filter((each) => !this.#isRunning(each)))
      this.#children[at] = spawn('java', [...flags, join(this.#folder, `${at}.cfg`)], { stdio: 'ignore' });
    await this.#leader();
  }

  /** Kills the leader, and resolves with its endpoint. */
  async killLeader(): Promise<string | undefined> {
    const at = await this.#leader();
    await this.#kill(at);
    return this.endpoints[at];
  }

  /** Stops every member with its connections open. Resolves with a function that resumes them. */
  async hang(): Promise<() => Promise<void>> {
    await Promise.all(this.#children.map(({ pid }) => freeze(pid as number)));
    return async () => {
      for (const child of this.#children) child.kill('SIGCONT');
    };
  }

  /** Copies the members' files. Resolves with a function that restarts the ensemble from that copy. */
  async snapshot(): Promise<() => Promise<void>> {
    const copy = mkdtempSync(join(this.#folder, 'copy-'));
    const resume = await this.hang();
    for (const at of MEMBERS) cpSync(join(this.#folder, `${at}`), join(copy, `${at}`), { recursive: true });
    await resume();
    return async () => {
      await Promise.all(MEMBERS.map((at) => this.#kill(at)));
      for (const at of MEMBERS) {
        rmSync(join(this.#folder, `${at}`), { recursive: true });
        cpSync(join(copy, `${at}`), join(this.#folder, `${at}`), { recursive: true });
      }
      await this.heal();
    };
  }

  async stop(): Promise<void> {
    await Promise.all(MEMBERS.map((at) => this.#kill(at)));
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #leader(): Promise<number> {
    return eventually(
      async () => {
        const reports = await Promise.all(
          MEMBERS.map((at) => {
            const socket = connect(this.#ports[at] as number, '127.0.0.1');
            socket.write('srvr');
            return text(socket);
          }),
        );
        const modes = reports.map((report) => /^Mode: (\w+)/m.exec(report)?.[1]);
        if (modes.includes(undefined) || !modes.includes('leader')) throw new Error(`The modes are ${modes}.`);
        return modes.indexOf('leader');
      },
      90_000,
      200,
    );
  }

  #isRunning(at: number): boolean {
    return this.#children[at]?.exitCode === null && this.#children[at].signalCode === null;
  }

  async #kill(at: number): Promise<void> {
    const child = this.#children[at];
    if (child === undefined || !this.#isRunning(at)) return;
    const exit = once(child, 'exit');
    child.kill('SIGKILL');
    await exit;
  }
}

import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import type { Endpoints, MeshChoice } from '../../../core/site/local-mesh/index.ts';
import { eventually } from '../../clients/eventually.ts';
import { freePorts } from '../up/free-ports.ts';
import { MeshRun } from '../up/mesh-run.ts';
import { damageFile, filesByKind } from './damage.ts';
import { killProcess, type LocalMesh, RECOVERY_TIMEOUT_MS } from './operations.ts';
import { type Ack, brokersOf, GATEWAYS } from './plan.ts';
import { SteppedClocks } from './stepped-clocks.ts';

const shapeOf = (ack?: Ack): MeshChoice => ({
  brokers: brokersOf(ack).length,
  gateways: GATEWAYS.length,
  devices: 0,
  demo: false,
});

export interface ThrowawayOptions {
  entry: string;
  ack?: Ack | undefined;
  /** The parent directory of the mesh's temporary data folder. */
  tempDir: string;
  portBase?: number | undefined;
  /** Receives a copy of the logs. */
  logs?: string | undefined;
  onEvent: (text: string) => void;
}

/** A loopback mesh in a new folder. Faults reach only its own child processes and that folder. */
export class ThrowawayMesh implements LocalMesh {
  readonly dataDir: string;
  readonly entry: string;
  readonly ack: Ack;
  readonly #logs: string | undefined;
  readonly #run: MeshRun;
  readonly #clocks: SteppedClocks;

  static async create(options: ThrowawayOptions): Promise<ThrowawayMesh> {
    return new ThrowawayMesh({ ...options, portBase: options.portBase ?? (await freePorts()) });
  }

  private constructor({ entry, ack = 'local', tempDir, portBase, logs, onEvent }: ThrowawayOptions) {
    this.dataDir = createFolder(tempDir);
    this.entry = entry;
    this.ack = ack;
    if (ack !== 'local') writeFileSync(join(this.dataDir, 'settings.yaml'), `broker: { ack: ${ack} }\n`);
    this.#logs = logs;
    const onRestarting = (name: string, reason: string): void => {
      if (!reason.includes('SIGKILL')) onEvent(`${name} ${reason}; restarting`);
    };
    this.#clocks = new SteppedClocks(this.dataDir);
    this.#run = new MeshRun({
      ...shapeOf(ack),
      entry,
      env: this.#clocks.env,
      portBase,
      dataDir: this.dataDir,
      onRestarting,
      onWarning: onEvent,
    });
  }

  get endpoints(): Endpoints {
    return this.#run.endpoints();
  }

  async start(): Promise<void> {
    await this.#run.start();
  }

  /** Stops every process, frozen or not, and deletes the folder. */
  async destroy(): Promise<void> {
    await this.#run.stop();
    removeFolder(this.dataDir, this.#logs);
  }

  /** Resolves with the pid once the process serves HTTP. Killing it earlier, while it loads its code, would test nothing. */
  untilServing(name: string): Promise<number> {
    const probe = async (): Promise<number> => {
      const { brokers, gateways, store } = this.endpoints;
      const { http, pid } = [...brokers, ...gateways].find(({ id }) => id === name) ?? { ...store, http: store.url };
      if (pid === 0) throw new LatticeError('UNREACHABLE', `${name} did not restart.`);
      await (await fetch(`${http}/health`)).text();
      return pid;
    };
    return eventually(probe, RECOVERY_TIMEOUT_MS, 200);
  }

  async kill(name: string, { loseFolder = false } = {}): Promise<void> {
    killProcess(await this.untilServing(name), loseFolder ? join(this.dataDir, name) : undefined);
  }

  async damage(name: string, random: Random): Promise<string> {
    const pid = await this.untilServing(name);
    process.kill(pid, 'SIGSTOP');
    try {
      // Waits briefly, because kill() returns before every thread has stopped.
      await delay(systemClock, 200);
      const kinds = [...filesByKind(join(this.dataDir, name)).values()];
      const files = kinds[random.below(kinds.length)] ?? [];
      const file = join(name, files[random.below(files.length)] as string);
      return `${file}: ${damageFile(join(this.dataDir, file), 'flip', random)}`;
    } finally {
      process.kill(pid, 'SIGKILL');
    }
  }

  async stepClock(name: string, offsetMs: number, durationMs: number): Promise<void> {
    this.#clocks.set([name], offsetMs);
    await delay(systemClock, durationMs);
    this.#clocks.set([], 0);
  }

  async freeze(name: string, durationMs: number): Promise<void> {
    const pid = await this.untilServing(name);
    process.kill(pid, 'SIGSTOP');
    await delay(systemClock, durationMs);
    process.kill(pid, 'SIGCONT');
  }
}

export function createFolder(tempDir: string): string {
  try {
    return mkdtempSync(resolve(tempDir, 'lattice-chaos-'));
  } catch (cause) {
    throw new LatticeError('USAGE', `Cannot create a folder in ${tempDir}: ${messageOf(cause)}.`, { cause });
  }
}

export function removeFolder(folder: string, copyLogsTo: string | undefined): void {
  const logs = join(folder, 'logs');
  try {
    if (copyLogsTo !== undefined && existsSync(logs)) cpSync(logs, copyLogsTo, { recursive: true });
  } finally {
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

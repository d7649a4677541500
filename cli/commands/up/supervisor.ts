import { join } from 'node:path';
import { makePrivateDirectory } from '../../../core/base/files/index.ts';
import type { CallHandler } from '../../../core/base/process/index.ts';
import { type ProcessConfig, writeConfig } from '../../../core/site/local-mesh/index.ts';
import { FAULTS_VARIABLE } from '../../../dashboards/console/model/faults.ts';
import { BROKER_SEMI_SPACE_MIB, GATEWAY_SEMI_SPACE_MIB, Supervised } from './supervised.ts';

/**
 * Processes stop in reverse dependency order, so that devices and gateways can flush. A process that outlasts its stage's
 * deadline, counted from Ctrl-C, is killed.
 */
const STOP_STAGES = [
  { kinds: ['sim'], byMs: 2_000 },
  { kinds: ['gateway', 'console'], byMs: 6_500 },
  // The firmware shim (a device) stops after the gateways, so that their automations can still switch its outputs to a safe state.
  { kinds: ['shim'], byMs: 8_000 },
  { kinds: ['broker', 'store'], byMs: 9_200 },
] as const;
type Kind = (typeof STOP_STAGES)[number]['kinds'][number];

const never = (): Promise<never> => new Promise(() => {});

export interface SupervisorOptions {
  dataDir: string;
  entry: string;
  env?: Record<string, string>;
  onRestarting: (name: string, reason: string) => void;
  onFatal?: (error: Error) => void;
  /** Handles the console's fault requests. Without it, the console has no such routes and the gateways no hook. */
  onFault?: CallHandler | undefined;
  /** Also called after each restart. */
  onReady: (name: string) => void;
}

export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #processes = new Map<string, { kind: Kind; supervised: Supervised }>();
  #isStopping = false;

  constructor(options: SupervisorOptions) {
    this.#options = options;
  }

  processOf(name: string): Supervised {
    return this.#processes.get(name)!.supervised;
  }

  pidOf(name: string): number {
    return this.#processes.get(name)?.supervised.pid ?? 0;
  }

  /** Starts all but the devices, in dependency order. They all load their code at once, which is most of a start. */
  async startParts(configs: readonly ProcessConfig[], after?: Promise<unknown>): Promise<void> {
    const start = (kinds: Kind[], needed?: Promise<unknown>) =>
      Promise.all([
        needed,
        ...configs.filter(({ kind }) => kinds.includes(kind)).map((each) => this.startConfigured(each, needed)),
      ]);
    // The console only reads from the other parts, so it can start with the gateways.
    await start(['gateway', 'console'], start(['store', 'broker'], after));
  }

  /** Resolves with the process's ready message. */
  async startConfigured(process: ProcessConfig, after?: Promise<unknown>): Promise<Record<string, unknown>> {
    const file = await writeConfig(this.#options.dataDir, process);
    return this.start(process.name, process.kind, ['--config', file], after);
  }

  /** Runs `lattice KIND` and resolves with its ready message. Never resolves after stop(). */
  async start(
    name: string,
    kind: Kind,
    options: readonly string[],
    after?: Promise<unknown>,
  ): Promise<Record<string, unknown>> {
    const logs = join(this.#options.dataDir, 'logs');
    await makePrivateDirectory(logs);
    // Starts nothing after stop(), since the process would outlive the mesh.
    const { onFault } = this.#options;
    if (this.#isStopping) return never();
    const supervised = new Supervised({
      name,
      // The caller reports a failed dependency, and then stops everything.
      after: after?.then(() => this.#isStopping && never(), never),
      args: [kind, ...options],
      entry: this.#options.entry,
      logPath: join(logs, `${name}.log`),
      ...(kind === 'broker' ? { semiSpaceMib: BROKER_SEMI_SPACE_MIB } : {}),
      ...(kind === 'gateway' ? { semiSpaceMib: GATEWAY_SEMI_SPACE_MIB } : {}),
      ...(onFault && kind === 'gateway' && { preload: new URL('faults/gateway-hook.ts', import.meta.url) }),
      ...(onFault && kind === 'console' && { onCall: onFault }),
      env: {
        ...this.#options.env,
        // The console shows commands with the program that the user ran, which is not a child's own entry.
        LATTICE_PROGRAM: process.argv[1] ?? '',
        [FAULTS_VARIABLE]: onFault ? '1' : '',
        // Node.js writes this cache on exit, so it shortens only later starts.
        NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] ?? join(this.#options.dataDir, 'cache'),
      },
    });
    supervised.on('restarting', (reason) => this.#options.onRestarting(name, reason));
    supervised.on('fatal', (error) => this.#options.onFatal?.(error));
    supervised.on('ready', () => this.#options.onReady(name));
    this.#processes.set(name, { kind, supervised });
    return supervised.start();
  }

  /** Idempotent. */
  stop(): Promise<void> {
    this.#isStopping = true;
    return this.stopProcesses();
  }

  /** Stops the processes, which may then be started again. */
  async stopProcesses(): Promise<void> {
    const startedMs = performance.now();
    for (const { kinds, byMs } of STOP_STAGES) {
      const leftMs = byMs - (performance.now() - startedMs);
      await Promise.all(kinds.map((kind) => this.stopKind(kind, leftMs)));
    }
  }

  /** Stops all processes of one kind, and kills any that is still running after `timeoutMs`. */
  async stopKind(kind: Kind, timeoutMs: number): Promise<void> {
    const chosen = [...this.#processes.values()].filter((each) => each.kind === kind);
    await Promise.all(chosen.map(({ supervised }) => supervised.stop(timeoutMs)));
  }
}

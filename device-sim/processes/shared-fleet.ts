import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { LatticeError } from '../../core/base/errors/index.ts';
import { systemRandom } from '../../core/base/random/index.ts';
import { systemClock, waitAtMost } from '../../core/base/time/index.ts';
import type { Fleet, FleetDeps, Part } from '../fleet.ts';
import type { Scenario } from '../scenario.ts';
import { FleetStats, type StatsSnapshot, type Summary } from '../summary/index.ts';
import type { FromWorker, ToWorker } from './messages.ts';

const PART = new URL('part.ts', import.meta.url);
/** How long to wait for a worker to stop; longer than a healthy one takes. */
const STOP_TIMEOUT_MS = 3_800;

type SharedDeps = Pick<FleetDeps, 'ca' | 'cert' | 'key' | 'isChecked' | 'onProblem' | 'onTruth' | 'onImitation'>;

/** A Fleet whose devices are split across worker processes. */
export async function createSharedFleet(scenario: Scenario, processes: number, deps: SharedDeps): Promise<Fleet> {
  const seeded = { ...scenario, seed: scenario.seed ?? systemRandom().below(2 ** 31) };
  const parts = Array.from({ length: processes }, () => new WorkerProcess(deps));
  try {
    await Promise.all(parts.map((part, index) => part.plan(seeded, { index, of: processes }, deps)));
  } catch (error) {
    for (const part of parts) part.kill();
    throw error;
  }
  return new SharedFleet(seeded, parts);
}

class SharedFleet implements Fleet {
  readonly #seed: string | number;
  readonly #parts: readonly WorkerProcess[];
  readonly finished: Promise<void>;
  #startedMs = systemClock.monotonicMs();
  #endedMs: number | undefined;
  #stopped: Promise<void> | undefined;

  constructor(scenario: Scenario & { seed: string | number }, parts: readonly WorkerProcess[]) {
    this.#seed = scenario.seed;
    this.#parts = parts;
    this.finished = Promise.all(parts.map((part) => part.finished.promise)).then(() => {});
  }

  get devices(): readonly string[] {
    return this.#parts.flatMap(({ devices }) => devices);
  }

  get wasEverUp(): boolean {
    return this.#parts.some(({ snapshot }) => (snapshot?.connects ?? 0) > 0);
  }

  start(): void {
    this.#startedMs = systemClock.monotonicMs();
    for (const part of this.#parts) part.say({ type: 'start' });
  }

  async end(timeoutMs: number): Promise<void> {
    this.#endedMs ??= systemClock.monotonicMs();
    await Promise.all(this.#parts.map((part) => part.end(timeoutMs)));
  }

  stop(): Promise<void> {
    this.#endedMs ??= systemClock.monotonicMs();
    this.#stopped ??= Promise.all(this.#parts.map((part) => part.stop())).then(() => {});
    return this.#stopped;
  }

  snapshot(): StatsSnapshot {
    return this.#stats().snapshot();
  }

  summary(): Summary {
    const elapsedMs = (this.#endedMs ?? systemClock.monotonicMs()) - this.#startedMs;
    return this.#stats().summarise({ seed: this.#seed, devices: this.devices.length, elapsedMs });
  }

  #stats(): FleetStats {
    return FleetStats.merged(this.#parts.flatMap(({ snapshot }) => snapshot ?? []));
  }
}

class WorkerProcess {
  readonly #child: ChildProcess;
  readonly #planned = Promise.withResolvers<void>();
  readonly #deps: SharedDeps;
  readonly finished = Promise.withResolvers<void>();
  readonly #ended = Promise.withResolvers<void>();
  #isStopping = false;
  devices: readonly string[] = [];
  snapshot: StatsSnapshot | undefined;

  constructor(deps: SharedDeps) {
    this.#deps = deps;
    this.#child = fork(PART, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.#child.on('message', (message) => this.#heard(message as FromWorker));
    this.#child.on('exit', (code, signal) => {
      const how = signal ?? `exit code ${code}`;
      const error = new LatticeError(
        'INTERNAL',
        `A simulator process exited unexpectedly (${how}); its devices stopped.`,
      );
      this.#planned.reject(error);
      this.#ended.resolve();
      if (this.#isStopping) this.finished.resolve();
      else this.finished.reject(error);
    });
  }

  plan(
    scenario: Scenario,
    part: { index: number; of: number },
    { isChecked = false, ca, cert, key }: SharedDeps,
  ): Promise<void> {
    this.say({ type: 'plan', scenario: shareOf(scenario, part), part, isChecked, tls: { ca, cert, key } });
    return this.#planned.promise;
  }

  say(message: ToWorker): void {
    if (this.#child.connected) this.#child.send(message);
  }

  async end(timeoutMs: number): Promise<void> {
    this.say({ type: 'end', timeoutMs });
    if (this.#child.connected) await this.#ended.promise;
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    this.#isStopping = true;
    const exited = once(this.#child, 'exit');
    this.say({ type: 'stop' });
    await waitAtMost(systemClock, STOP_TIMEOUT_MS, exited);
    this.kill();
  }

  kill(): void {
    this.#isStopping = true;
    this.#child.kill('SIGKILL');
  }

  #heard(message: FromWorker): void {
    switch (message.type) {
      case 'planned':
        this.devices = message.devices;
        this.#planned.resolve();
        return;
      case 'failed':
        this.#planned.reject(new LatticeError(message.code, message.message));
        return;
      case 'problem':
        this.#deps.onProblem?.(message.device, new LatticeError(message.code, message.message));
        return;
      case 'imitation':
        this.#deps.onImitation?.(message.first);
        return;
      case 'truth':
        this.#deps.onTruth?.(message.truth);
        return;
      case 'counts':
      case 'stopped':
        this.snapshot = message.snapshot;
        return;
      case 'finished':
        this.finished.resolve();
        return;
      case 'ended':
        this.#ended.resolve();
    }
  }
}

/** One worker's scenario, with the fleet-wide limits divided among the workers. */
function shareOf(scenario: Scenario, { index, of }: Part): Scenario {
  const { stop, connectConcurrencyMax, phases } = scenario;
  const { afterReadings } = stop;
  return {
    ...scenario,
    connectConcurrencyMax: Math.max(1, Math.floor(connectConcurrencyMax / of)),
    // Divides `afterReadings` among the workers; the first workers take the remainder.
    stop:
      afterReadings === undefined
        ? stop
        : { ...stop, afterReadings: Math.floor((afterReadings + of - 1 - index) / of) },
    phases: phases.map((phase) => {
      const bytesPerSecondMax = phase.network?.bytesPerSecondMax;
      if (phase.network === undefined || bytesPerSecondMax === undefined) return phase;
      return { ...phase, network: { ...phase.network, bytesPerSecondMax: bytesPerSecondMax / of } };
    }),
  };
}

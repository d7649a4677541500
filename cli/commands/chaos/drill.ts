import { join } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { duration } from '../../../core/base/command/output.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { damageProblems } from '../../../core/base/files/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { CountingDevices, type Publication } from '../../clients/counting-devices.ts';
import { eventually } from '../../clients/eventually.ts';
import type { MeshStatus } from '../../offline/status/status.ts';
import { consoleAddress, isOutputLogged } from '../../views/banner.ts';
import { assertCopiesCurrent, assertDrained, type Check, fleetChecks, recoveryChecks, statusChecks } from './checks.ts';
import { watchFailovers } from './failovers.ts';
import { assertShardsBalanced, RECOVERY_TIMEOUT_MS, readmitGateway } from './operations.ts';
import { brokersOf, type Fault, processesOf } from './plan.ts';
import { ThrowawayMesh, type ThrowawayOptions } from './throwaway-mesh.ts';

export const EXIT_INTERRUPTED = 130;

export interface DrillResult {
  checks: Check[];
  status: MeshStatus;
}

/**
 * Injects faults into a throwaway mesh while devices publish, then looks up every reading in the store.
 * Resolves with undefined after a signal. The mesh is gone either way, and the caller is expected to exit.
 */
export async function runDrill(faults: readonly Fault[], options: ThrowawayOptions): Promise<DrillResult | undefined> {
  let isOver = false;
  const onEvent = timestamped((text) => isOver || options.onEvent(text));
  const interrupted = interruption();
  const mesh = await ThrowawayMesh.create({ ...options, onEvent });
  try {
    return await Promise.race([new Drill(mesh, onEvent).run(faults), interrupted]);
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    throw new LatticeError('INTERNAL', `The drill could not finish: ${messageOf(cause)}.`, { cause });
  } finally {
    isOver = true;
    await mesh.destroy();
  }
}

/** Prefixes each line with the seconds since this call. */
export function timestamped(print: (text: string) => void): (text: string) => void {
  const startMs = performance.now();
  return (text) => print(`${((performance.now() - startMs) / 1_000).toFixed(1).padStart(6)} s  ${text}`);
}

/** Resolves on a signal, or when the output is closed. */
export function interruption(): Promise<undefined> {
  return new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) io().on(signal, () => resolve(undefined));
    for (const output of [io().stdout, io().stderr]) output.on('error', () => resolve(undefined));
  });
}

class Drill {
  readonly #mesh: ThrowawayMesh;
  readonly #report: (text: string) => void;
  /** Readings that are allowed to be missing, because their only copy may have been on a wiped disk or in a damaged journal. */
  readonly #exempt = new Set<Publication>();
  readonly #brokers: string[];
  #fleets: CountingDevices[] = [];
  #lostJournals = 0;
  #copiedJournals = 0;

  constructor(mesh: ThrowawayMesh, report: (text: string) => void) {
    this.#mesh = mesh;
    this.#report = report;
    this.#brokers = brokersOf(mesh.ack);
  }

  async run(faults: readonly Fault[]): Promise<DrillResult> {
    const mesh = this.#mesh;
    this.#report(`starting ${this.#brokers.length} brokers, 3 gateways and a store in ${mesh.dataDir}`);
    await mesh.start();
    const { endpoints } = mesh;
    this.#fleets = [
      new CountingDevices({ endpoints }, 'numbered', { isNumbered: true }),
      new CountingDevices({ endpoints }, 'plain'),
      new CountingDevices({ endpoints }, 'retained', { retain: true }),
    ];
    const watch = watchFailovers(mesh, (text) => this.#report(`  ${text}`));
    await Promise.all(this.#fleets.map((fleet) => fleet.publish(1)));
    const stops = this.#fleets.map((fleet) => fleet.flow(100, 3));
    this.#report(`60 devices are publishing; console: ${consoleAddress(endpoints, !isOutputLogged())}`);
    for (const [index, fault] of faults.entries()) {
      await delay(systemClock, fault.pauseMs);
      await mesh.untilServing(fault.target);
      const length = 'durationMs' in fault ? ` for ${duration(fault.durationMs)}` : '';
      const step =
        fault.kind === 'clock'
          ? ` ${duration(Math.abs(fault.offsetMs))} ${fault.offsetMs > 0 ? 'ahead' : 'behind'}`
          : '';
      this.#report(`fault ${index + 1} of ${faults.length}: ${fault.kind} ${fault.target}${step}${length}`);
      await this.#inject(fault);
    }
    await Promise.all(processesOf(mesh.ack).map((name) => mesh.untilServing(name)));
    await Promise.all(stops.map((stop) => stop()));
    this.#report('looking up every reading in the store');
    await this.#untilStored();
    await this.#settle(() => assertDrained(mesh));
    await this.#untilCopied();
    watch.cancel();
    const { status, checks } = await statusChecks(mesh, this.#lostJournals);
    if (mesh.ack === 'replicated') checks.push(...recoveryChecks(status, this.#copiedJournals));
    const ofFleets = await Promise.all(this.#fleets.map((fleet) => fleetChecks(fleet, this.#exempt)));
    return { status, checks: [...ofFleets.flat(), ...checks] };
  }

  async #inject(fault: Fault): Promise<void> {
    const { target } = fault;
    if (fault.kind === 'clock') return this.#mesh.stepClock(target, fault.offsetMs, fault.durationMs);
    if (fault.kind === 'freeze') await this.#mesh.freeze(target, fault.durationMs);
    else if (fault.kind === 'damage') await this.#damage(target, fault.seed);
    else if (fault.kind === 'kill') await this.#mesh.kill(target);
    else await (this.#brokers.includes(target) ? this.#wipeBroker(target) : this.#wipeGateway(target));
    // Not awaited: the next fault may strike during this recovery.
    this.#mesh.untilServing(target).then(
      () => this.#report(`  ${target} is back`),
      () => this.#report(`  ${target} is still down`),
    );
  }

  async #wipeBroker(name: string): Promise<void> {
    if (this.#mesh.ack === 'replicated') {
      await this.#untilCopied();
      this.#copiedJournals++;
      return this.#mesh.kill(name, { loseFolder: true });
    }
    // First waits until earlier readings are stored, so that this wipe cannot excuse a loss from an earlier fault.
    const checkedMs = Date.now();
    await this.#untilStored();
    await this.#mesh.kill(name, { loseFolder: true });
    this.#lostJournals++;
    this.#exemptSince(checkedMs, name);
  }

  /** Corrupts one of a process's files. A broker's recent readings may then be missing, but only if it reports the damage. */
  async #damage(name: string, seed: string): Promise<void> {
    const checkedMs = Date.now();
    const isBroker = this.#brokers.includes(name);
    if (isBroker) await this.#untilStored().then(() => this.#untilCopied());
    this.#report(`  ${await this.#mesh.damage(name, seededRandom(seed))}`);
    if (!isBroker) return;
    await this.#mesh.untilServing(name);
    if (damageProblems(join(this.#mesh.dataDir, name)).length > 0) this.#exemptSince(checkedMs, name);
  }

  #exemptSince(checkedMs: number, name: string): void {
    for (const sent of this.#fleets.flatMap((fleet) => fleet.sent)) {
      if (this.#brokers[sent.broker] === name && (sent.acknowledgedMs ?? checkedMs) >= checkedMs)
        this.#exempt.add(sent);
    }
  }

  async #wipeGateway(name: string): Promise<void> {
    // Waits for the other gateways to be healthy, because readmitting the wiped one needs their quorum.
    await eventually(() => assertShardsBalanced(this.#mesh), RECOVERY_TIMEOUT_MS, 500);
    await this.#mesh.kill(name, { loseFolder: true });
    await this.#mesh.untilServing(name);
    await readmitGateway(this.#mesh, name);
  }

  /** Waits until every reading acknowledged so far is in the store. */
  async #untilStored(): Promise<void> {
    const nowMs = Date.now();
    const check = async (fleet: CountingDevices): Promise<void> => {
      const { missing } = await fleet.compare();
      const due = missing.filter((sent) => Number(sent.acknowledgedMs) <= nowMs && !this.#exempt.has(sent));
      if (due.length > 0)
        throw new Error(`${due.length} ${fleet.prefix} readings are missing, first ${JSON.stringify(due[0])}`);
    };
    await Promise.all(this.#fleets.map((fleet) => this.#settle(() => check(fleet))));
  }

  /** Replication survives the loss of one disk at a time, so the previous loss has to be made good first. */
  async #untilCopied(): Promise<void> {
    const nowMs = Date.now();
    if (this.#mesh.ack === 'replicated') await this.#settle(() => assertCopiesCurrent(this.#mesh, nowMs));
  }

  /** A timeout is only reported here; the final checks fail on its consequences. */
  #settle(check: () => Promise<void>): Promise<void> {
    return eventually(check, RECOVERY_TIMEOUT_MS, 1_000).catch((error) => this.#report(messageOf(error)));
  }
}

import { seededRandom } from '../../../core/base/random/index.ts';
import { decodeMessage } from '../../../gateway/cluster/consensus/codec/index.ts';
import { describeMessage } from '../../gateway/cluster/consensus/raft/describe.ts';
import { type RunOptions, type RunResult, violationOf } from '../run.ts';
import { Violation } from '../violation.ts';
import { type Fault, faultSchedule, scheduleFaults } from '../world/faults/index.ts';
import { LAN, SSD, World } from '../world/index.ts';
import { adminProgram } from './clients/admin.ts';
import { lockClient } from './clients/lock-client.ts';
import { type Admission, fencing, resourceProgram } from './clients/resource.ts';
import { scriptProgram } from './clients/script.ts';
import { storeClient } from './clients/store-client.ts';
import type { ClientSurroundings } from './clients/surroundings.ts';
import { Haunting } from './haunting.ts';
import { History } from './history.ts';
import { LockWatch } from './lock-watch.ts';
import { type MemberOptions, memberProgram, type RunningMember } from './member.ts';
import { Observer } from './observer.ts';
import { type Scenario, scenarioOf } from './scenario.ts';
import { processOf, type Stored, type Wire } from './types.ts';

/** Virtual time allowed after the last fault to elect a leader, serve writes and converge. */
const HEAL_MS = 30_000;
/** How long a member is down while its disk is rolled back. */
const RESTORE_MS = 500;
const LOOK_EVERY_MS = 50;
/** A client's base timeout, extended by STEPS_PER_CALL network trips and syncs when those are slow. */
const CALL_MS = 1_500;
const STEPS_PER_CALL = 8;
/** Limit on linearizability checker steps. A history that needs more counts as undecided. */
const CHECK_STEPS_MAX = 300_000;

export interface SimulationOptions extends RunOptions {
  /** Overrides for planting bugs. */
  openDisk?: NonNullable<MemberOptions['openDisk']>;
  admission?: Admission;
  scenario?: Partial<Scenario>;
}

/** Runs one group with clients and faults derived from the seed until it recovers, then checks all invariants. */
export function simulate(options: SimulationOptions): RunResult {
  const { seed, profile } = options;
  const random = seededRandom(`${seed}/${profile}`);
  const scenario = { ...scenarioOf(random.fork('scenario'), profile), ...options.scenario };
  const world = new World<Wire, Stored>({
    seed: `${seed}/${profile}/world`,
    describe: describeWire,
    ...(options.onLine === undefined ? {} : { onLine: options.onLine }),
  });
  const group = new SimulatedGroup(world, scenario, options);
  const fromMs = scenario.rollback?.faultsFromMs ?? 0;
  const schedule = { profile, members: group.processes, others: group.others, endMs: scenario.faultsEndMs - fromMs };
  const faults =
    options.faults ??
    ofOneDisk(faultSchedule(random.fork('faults'), schedule)).map((fault) => ({ ...fault, atMs: fault.atMs + fromMs }));
  let isUndecided = false;
  const violation = violationOf(world, () => {
    isUndecided = group.run(faults) === 'unknown';
  });
  const { observer, history, locks } = group;
  return {
    violation,
    faults,
    hash: world.trace.hash,
    events: world.events,
    virtualMs: world.nowMs,
    counts: {
      operations: history.operations.length,
      undecidedHistories: Number(isUndecided),
      elections: observer.elections,
      entriesApplied: observer.applied,
      snapshotsRestored: observer.restores,
      operationsAdmitted: locks.admitted,
      operationsFenced: locks.refused,
      disksLost: group.disksLost,
      rollbacksFound: group.rolledBack.size,
    },
  };
}

class SimulatedGroup {
  readonly observer: Observer;
  readonly history = new History();
  readonly locks = new LockWatch();
  readonly rolledBack = new Set<number>();
  readonly processes: readonly number[];
  readonly others: readonly number[];
  readonly #world: World<Wire, Stored>;
  readonly #scenario: Scenario;
  readonly #running = new Map<number, RunningMember>();
  readonly #damaged = new Set<number>();
  #isOver = false;

  constructor(world: World<Wire, Stored>, scenario: Scenario, options: SimulationOptions) {
    this.#world = world;
    this.#scenario = scenario;
    this.observer = new Observer(() => world.nowMs);
    const { members, spares, storeClients, lockClients } = scenario;
    const initial = range(1, members);
    this.processes = range(1, members + spares);
    const memberOptions: MemberOptions = {
      initial,
      observer: this.observer,
      rolledBack: this.rolledBack,
      hasPace: scenario.hasPace,
      unreachableRate: scenario.unreachableRate,
      leaseReads: scenario.leaseReads,
      checkpointEntries: scenario.checkpointEntries,
      trailingEntries: scenario.trailingEntries,
      onStart: (process, member) => this.#running.set(process, member),
      onDamaged: (process, error) => {
        if (options.profile !== 'corruption') throw error;
        this.#damaged.add(process);
        this.#running.delete(process);
      },
      ...(options.openDisk === undefined ? {} : { openDisk: options.openDisk }),
    };
    const { diskSlowness, slowDisks } = scenario;
    const slowDisk = { ...SSD, minMs: SSD.minMs * diskSlowness, meanMs: SSD.meanMs * diskSlowness };
    for (const nth of this.processes) world.add(memberProgram(memberOptions), nth <= slowDisks ? slowDisk : SSD);
    this.#moveAway(scenario);
    const resource = world.add(resourceProgram(this.locks, options.admission ?? fencing)).id;
    const surroundings: ClientSurroundings = {
      observer: this.observer,
      history: this.history,
      locks: this.locks,
      processes: this.processes,
      keys: scenario.keys,
      hasLeaseReads: scenario.leaseReads,
      nowMs: () => world.nowMs,
      isDoubled: () => world.network.counts.duplicated > 0,
      isOver: () => this.#isOver,
      resource,
    };
    const { farMembers, wayMs } = scenario;
    const stepMs = (farMembers > 0 ? wayMs : 0) + (slowDisks > 0 ? diskSlowness : 0);
    const callMs = CALL_MS + STEPS_PER_CALL * stepMs;
    const clients = [
      ...range(1, storeClients).map((nth) =>
        storeClient(surroundings, { thinkMs: scenario.thinkMs, onlyReads: nth <= scenario.readers, callMs }),
      ),
      ...range(1, lockClients).map(() => lockClient(surroundings)),
    ];
    if (scenario.adminEveryMs !== undefined) {
      const spareProcesses = this.processes.slice(members);
      clients.push(adminProgram(surroundings, { spares: spareProcesses, everyMs: scenario.adminEveryMs }));
    }
    if (scenario.script.length > 0) clients.push(scriptProgram(surroundings, scenario.script));
    this.others = [resource, ...clients.map((client) => world.add(client).id)];
    if (scenario.isHaunted) {
      const haunting = new Haunting(world, world.random.fork('haunting'), scenario.faultsEndMs);
      this.observer.onLeads = (process) => haunting.leads(process);
    }
  }

  #moveAway({ members, farMembers, wayMs }: Scenario): void {
    const far = { ...LAN, minMs: wayMs, meanMs: wayMs * 1.1 };
    for (const process of range(members - farMembers + 1, farMembers)) {
      for (const peer of this.processes) {
        this.#world.network.setDelay(process, peer, far);
        this.#world.network.setDelay(peer, process, far);
      }
    }
  }

  get disksLost(): number {
    return this.#damaged.size;
  }

  run(faults: readonly Fault[]): 'linearizable' | 'unknown' {
    scheduleFaults(this.#world, faults);
    this.#scheduleRollback();
    for (const fault of faults) {
      if (fault.kind === 'crash' && !fault.powerCut)
        this.#world.after(fault.atMs, () => this.#refuseFrom(fault.process));
    }
    this.#world.runUntil(this.#scenario.faultsEndMs);
    this.#expect(
      () => this.history.hasReadSince(this.#scenario.faultsEndMs),
      () => 'no read is answered',
    );
    this.#expect(
      () => this.history.hasChangedSince(this.#scenario.faultsEndMs),
      () => 'no write succeeds',
    );
    this.#expect(
      () => this.#members().some((member) => member.leadsSettled),
      () => 'a change of the members stays half done',
    );
    this.#isOver = true;
    this.#expect(
      () => this.#isAgreed(),
      () => `members do not agree: ${this.#describeMembers()}`,
    );
    this.#compare();
    for (const process of this.rolledBack)
      if (process !== this.#scenario.rollback?.process) throw new Violation(`gw${process} was not rolled back`);
    const { elections } = this.observer;
    if (elections > this.#scenario.electionsMax) throw new Violation(`${elections} leaders were elected without need`);
    return this.history.check(CHECK_STEPS_MAX);
  }

  #scheduleRollback(): void {
    const { rollback } = this.#scenario;
    if (rollback === undefined) return;
    const process = this.#world.process(rollback.process);
    this.#world.after(rollback.imageAtMs, () => {
      const image = process.disk.contents;
      this.#world.after(rollback.atMs - rollback.imageAtMs, () => {
        process.crash('powerCut');
        process.disk.restore(image);
        this.observer.rolledBack(process.id);
        this.#world.after(RESTORE_MS, () => process.start());
      });
    });
  }

  /** Peers of a dead process get connection refusals. */
  #refuseFrom(process: number): void {
    if (this.#world.process(process).isUp) return;
    for (const peer of this.processes) {
      if (peer !== process) this.#world.network.send(process, peer, { kind: 'refused' });
    }
  }

  #expect(holds: () => boolean, otherwise: () => string): void {
    const endMs = this.#world.nowMs + HEAL_MS;
    while (!holds()) {
      if (this.#world.nowMs >= endMs) throw new Violation(`${otherwise()}, ${HEAL_MS} ms after the last fault`);
      this.#world.runUntil(this.#world.nowMs + LOOK_EVERY_MS);
    }
  }

  #isAgreed(): boolean {
    const members = this.#members();
    const [first] = members;
    const out = new Set([...this.#damaged, ...this.rolledBack]);
    const lost = this.observer.members.filter(({ name }) => out.has(processOf(name)));
    if (members.length + lost.length < this.observer.members.length || first === undefined) return false;
    const { applied } = first.status();
    if (applied < this.observer.committedIndex) return false;
    return members.every((member) => member.status().applied === applied);
  }

  #compare(): void {
    const members = this.#members();
    const digests = new Set(members.map(({ state }) => state.digest()));
    if (digests.size > 1) throw new Violation(`members that applied the same differ: ${this.#describeMembers()}`);
    const memberships = new Set(members.map((member) => member.describeMembership()));
    if (memberships.size > 1) {
      throw new Violation(`members that applied the same differ in who they are: ${[...memberships].join(' and ')}`);
    }
  }

  #members(): RunningMember[] {
    return this.observer.members.flatMap(({ name }) => {
      const member = this.#running.get(processOf(name));
      return member?.replica === undefined || this.rolledBack.has(processOf(name)) ? [] : [member];
    });
  }

  #describeMembers(): string {
    return this.observer.members
      .map(({ name, role }) => {
        const member = this.#running.get(processOf(name));
        if (member?.replica === undefined) return `${name} (${role}) has not begun`;
        const { term, applied, commit, lead } = member.status();
        return `${name} (${role}) applied ${applied} of ${commit} in term ${term} under ${lead}`;
      })
      .join('; ');
  }
}

/** Restricts corruption to one disk: a group tolerates it only on a minority, and the smallest group has three members. */
function ofOneDisk(faults: readonly Fault[]): Fault[] {
  const victim = faults.find((fault) => fault.kind === 'corruption')?.process;
  return faults.filter((fault) => fault.kind !== 'corruption' || fault.process === victim);
}

function range(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, nth) => first + nth);
}

function describeWire(wire: Wire): string {
  switch (wire.kind) {
    case 'raft':
    case 'snapshot':
      return describeMessage(decodeMessage(wire.bytes), () => '…');
    case 'ask':
      return `ask ${wire.call} ${JSON.stringify(wire.ask)}`;
    case 'answer':
      return `answer ${wire.call} ${JSON.stringify(wire.outcome)}`;
    default:
      return JSON.stringify(wire);
  }
}

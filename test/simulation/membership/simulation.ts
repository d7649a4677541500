import { type Random, seededRandom } from '../../../core/base/random/index.ts';
import type { MemberState, StateChange, SwimOptions } from '../../../gateway/cluster/membership/core/index.ts';
import { type RunOptions, type RunResult, violationOf } from '../run.ts';
import { Violation } from '../violation.ts';
import { type Fault, faultSchedule, scheduleFaults } from '../world/faults/index.ts';
import { type ProcessId, World } from '../world/index.ts';
import { memberBoot, nameOf, processOf, type SimMember, type Wire } from './member.ts';
import { type MembershipScenario, SCENARIOS, type ScenarioName, scenarioOf } from './scenario.ts';

/*
 * Simulates failure detection among gateways. A death is false if the gateway is alive and was neither paused nor partitioned in
 * the preceding second.
 */

const LOOK_EVERY_MS = 20;
/** News of a resumed gateway takes time to spread, so declaring it dead within this period is no error. */
const GRACE_MS = 1_000;
/** Time allowed after the last fault until every gateway sees all others as alive. */
const HEAL_MS = 10_000;

export interface MembershipRunOptions extends Partial<RunOptions> {
  seed: string | number;
  scenario?: ScenarioName;
  /** Overrides for the scenario. */
  changed?: Partial<MembershipScenario>;
  swim?: Partial<SwimOptions>;
}

export interface MembershipRunResult extends RunResult {
  /** Time from the death until the first and the last survivor detected it. Undefined if no gateway died. */
  knownMs: { first: number; last: number } | undefined;
  messagesPerNodePerS: number;
  falseDeaths: number;
}

export function scenarioOfSeed(seed: string | number): ScenarioName {
  const index = typeof seed === 'number' ? seed : seededRandom(seed).below(SCENARIOS.length);
  return SCENARIOS[index % SCENARIOS.length] as ScenarioName;
}

export function simulateMembership(options: MembershipRunOptions): MembershipRunResult {
  const { seed } = options;
  const name = options.scenario ?? scenarioOfSeed(seed);
  const scenario = { ...scenarioOf(name), ...options.changed };
  const random = seededRandom(`membership/${name}/${seed}`);
  const world = new World<Wire, never>({
    seed: `membership/${name}/${seed}/world`,
    describe: ({ path, message }) => `${path} ${JSON.stringify(message)}`,
    ...(options.onLine === undefined ? {} : { onLine: options.onLine }),
  });
  const site = new SimulatedSite(world, scenario, options.swim ?? {}, random);
  const members = world.processes.map(({ id }) => id);
  const schedule = {
    profile: scenario.faults,
    members,
    others: [],
    endMs: scenario.healedMs ?? scenario.endMs,
  };
  const faults = options.faults ?? faultSchedule(random.fork('faults'), schedule);
  const violation = violationOf(world, () => site.run(faults));
  const virtualS = world.nowMs / 1_000;
  return {
    violation,
    faults,
    hash: world.trace.hash,
    events: world.events,
    virtualMs: world.nowMs,
    knownMs: site.knownMs,
    falseDeaths: site.falseDeaths,
    messagesPerNodePerS: site.sent / scenario.gateways / virtualS,
    counts: {
      falseDeaths: site.falseDeaths,
      trueDeaths: site.trueDeaths,
      suspicions: site.suspicions,
      sent: site.sent,
      virtualSeconds: Math.round(virtualS),
    },
  };
}

class SimulatedSite {
  sent = 0;
  suspicions = 0;
  falseDeaths = 0;
  trueDeaths = 0;
  knownMs: { first: number; last: number } | undefined;
  readonly #world: World<Wire, never>;
  readonly #scenario: MembershipScenario;
  readonly #random: Random;
  readonly #members = new Map<ProcessId, SimMember>();
  /** When each gateway was last seen unhealthy. */
  readonly #unwellMs: number[] = [];
  readonly #declared = new Set<string>();
  #killed: { process: ProcessId; atMs: number; knowers: Map<ProcessId, number> } | undefined;

  constructor(world: World<Wire, never>, scenario: MembershipScenario, swim: Partial<SwimOptions>, random: Random) {
    this.#world = world;
    this.#scenario = scenario;
    this.#random = random;
    const watch = {
      onStart: (process: ProcessId, member: SimMember): void => this.#onStart(process, member),
      onChange: (process: ProcessId, change: StateChange): void => this.#onChange(process, change),
      onSent: (): void => {
        this.sent += 1;
      },
    };
    for (let each = 0; each < scenario.gateways; each++) world.add(memberBoot(watch, swim));
    world.network.reordering.begin(1);
    if (scenario.loss > 0) world.network.loss.begin(scenario.loss);
    if (scenario.pausesPerS > 0) this.#pauseLater();
    for (let process = 1; process <= scenario.stalling; process++) this.#stall(process);
    for (let process = 1; process <= scenario.slow; process++) this.#slowDown(process);
    const { killAtMs, partition } = scenario;
    if (killAtMs !== undefined) world.after(killAtMs + random.next() * 2_000, () => this.#kill());
    if (partition !== undefined) world.after(partition.atMs, () => this.#divide(partition.forMs));
  }

  run(faults: readonly Fault[]): void {
    scheduleFaults(this.#world, faults);
    const look = (): void => {
      this.#look();
      this.#world.after(LOOK_EVERY_MS, look);
    };
    look();
    const { endMs, healedMs, knownMsMax, killAtMs, restartMs, suspicionsPerMinMax } = this.#scenario;
    const isOver = (): boolean => this.knownMs !== undefined && restartMs === undefined;
    this.#world.runUntil(endMs, isOver);
    if (healedMs !== undefined) this.#checkAllAlive();
    const suspicionsPerMin = this.suspicions / (this.#world.nowMs / 60_000);
    if (suspicionsPerMin > suspicionsPerMinMax) throw new Violation(`${suspicionsPerMin} suspicions a minute`);
    if (killAtMs !== undefined && restartMs === undefined && this.knownMs === undefined) {
      throw new Violation('a death that not all have heard of');
    }
    if (this.knownMs !== undefined && this.knownMs.last > knownMsMax) {
      throw new Violation(`a death that was known to all after ${this.knownMs.last} ms only`);
    }
  }

  #onStart(process: ProcessId, member: SimMember): void {
    this.#members.set(process, member);
    this.#unwellMs[process] = this.#world.nowMs;
    const names = Array.from({ length: this.#scenario.gateways }, (_, nth) => nameOf(nth + 1));
    // Deliver the member list in a later event, because a member cannot send while it is being constructed.
    this.#world.after(0, () => {
      if (this.#members.get(process) === member) member.do({ type: 'members', names });
    });
  }

  #onChange(process: ProcessId, { name, to, incarnation, by }: StateChange): void {
    const nowMs = this.#world.nowMs;
    const victim = processOf(name);
    if (to === 'suspect' && by === nameOf(process)) this.suspicions += 1;
    if (to !== 'dead') return;
    const killed = this.#killed;
    if (killed?.process === victim && !killed.knowers.has(process)) {
      killed.knowers.set(process, nowMs - killed.atMs);
      if (killed.knowers.size === this.#scenario.gateways - 1) {
        const all = [...killed.knowers.values()];
        this.knownMs = { first: Math.min(...all), last: Math.max(...all) };
      }
    }
    const key = `${name} ${incarnation}`;
    if (by !== nameOf(process) || this.#declared.has(key)) return;
    this.#declared.add(key);
    const { isUp, isPaused } = this.#world.process(victim);
    const isWell = isUp && !isPaused && nowMs - (this.#unwellMs[victim] ?? 0) > GRACE_MS;
    if (!isWell) {
      this.trueDeaths += 1;
      return;
    }
    this.falseDeaths += 1;
    if (!this.#scenario.mayBeWrong) throw new Violation(`${nameOf(process)} declares ${name} dead, which lives`);
  }

  #look(): void {
    const nowMs = this.#world.nowMs;
    for (const { id, isUp, isPaused } of this.#world.processes) {
      if (!isUp || isPaused) this.#unwellMs[id] = nowMs;
    }
    const { healedMs } = this.#scenario;
    if (healedMs !== undefined && nowMs > healedMs + HEAL_MS) this.#checkAllAlive();
  }

  #checkAllAlive(): void {
    for (const [process, { swim }] of this.#members) {
      const incarnations = swim.status().members;
      for (const { name, state, incarnation } of incarnations) {
        const subject = this.#members.get(processOf(name)) as SimMember;
        if (state !== 'alive')
          throw new Violation(`${nameOf(process)} holds ${name} for ${state satisfies MemberState}`);
        if (incarnation > subject.swim.incarnation) throw new Violation(`${name} is told to be of ${incarnation}`);
      }
    }
  }

  #kill(): void {
    const process = 1 + this.#random.below(this.#scenario.gateways);
    this.#killed = { process, atMs: this.#world.nowMs, knowers: new Map() };
    this.#world.process(process).crash('kill');
    if (this.#scenario.isRefused) {
      for (const [other, member] of this.#members) {
        if (other !== process) this.#world.after(2, () => member.do({ type: 'refused', name: nameOf(process) }));
      }
    }
    const { restartMs } = this.#scenario;
    if (restartMs !== undefined) this.#world.after(restartMs, () => this.#world.process(process).start());
  }

  #pauseLater(): void {
    const { pausesPerS, pauseMs, gateways } = this.#scenario;
    const waitMs = (-Math.log(1 - this.#random.next()) / pausesPerS) * 1_000;
    this.#world.after(waitMs, () => {
      const goOn = this.#world.process(1 + this.#random.below(gateways)).pause();
      this.#world.after(pauseMs.min * (pauseMs.max / pauseMs.min) ** this.#random.next(), goOn);
      this.#pauseLater();
    });
  }

  #slowDown(process: ProcessId): void {
    const { slowMs, gateways } = this.#scenario;
    const delay = { minMs: slowMs / 2, meanMs: slowMs, tailRate: 0, tailMs: 0 };
    for (let other = 1; other <= gateways; other++) {
      this.#world.network.setDelay(process, other, delay);
      this.#world.network.setDelay(other, process, delay);
    }
  }

  /** Alternately pauses and resumes a process, like an overloaded machine. */
  #stall(process: ProcessId): void {
    const { stallMs } = this.#scenario;
    const standStill = (): void => {
      const goOn = this.#world.process(process).pause();
      this.#world.after(stallMs * (0.5 + this.#random.next()), () => {
        goOn();
        this.#world.after(stallMs * (0.5 + this.#random.next()), standStill);
      });
    };
    this.#world.after(2_000 + this.#random.next() * stallMs, standStill);
  }

  #divide(forMs: number): void {
    const half = Math.floor(this.#scenario.gateways / 2);
    const mends: (() => void)[] = [];
    for (let one = 1; one <= half; one++) {
      for (let other = half + 1; other <= this.#scenario.gateways; other++) {
        mends.push(this.#world.network.cut(one, other), this.#world.network.cut(other, one));
      }
    }
    this.#world.after(forMs, () => {
      for (const mend of mends) mend();
    });
  }
}

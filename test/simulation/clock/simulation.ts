import { seededRandom } from '../../../core/base/random/index.ts';
import { PPM } from '../../../core/device/clock-sync/mesh-time/index.ts';
import type { SavedClock } from '../../../gateway/clock-sync/core/index.ts';
import { type RunOptions, type RunResult, violationOf } from '../run.ts';
import { Violation } from '../violation.ts';
import { type Fault, faultSchedule, scheduleFaults } from '../world/faults/index.ts';
import { World } from '../world/index.ts';
import { type Lie, memberBoot, nameOf, type SimMember, type Wire } from './member.ts';
import { type ClockScenario, SCENARIOS, type ScenarioName, scenarioOf } from './scenario.ts';
import { SystemSteps } from './system-steps.ts';

/*
 * Simulates clock synchronisation among gateways with drifting oscillators. True time is hidden from the gateways. Raft is
 * stubbed: the lowest running gateway becomes leader after a delay, with a new term each time.
 */

const DRIFT_PPM_MAX = 100;
const WALL_OFFSET_MS_MAX = 100;
const WALL_START_MS = 1_735_689_600_000;
const LOOK_EVERY_MS = 250;
const ELECTION_MS = 300;
const REFERENCE_EVERY_MS = 16_000;
const STEP_MS_MIN = 1_000;
const LANDING_ERROR_MS_MAX = 2_000;
/** Tolerance for comparing times: twice the rounding error of a date held in a double. */
const ROUNDING_MS = 0.002;

export interface ClockRunOptions extends Partial<RunOptions> {
  seed: string | number;
  scenario?: ScenarioName;
  /** Called at each check after settling, with the honest clocks' spread and the largest uncertainty. */
  onSettled?: (look: { spreadMs: number; uncertaintyMs: number }) => void;
}

export function scenarioOfSeed(seed: string | number): ScenarioName {
  const index = typeof seed === 'number' ? seed : seededRandom(seed).below(SCENARIOS.length);
  return SCENARIOS[index % SCENARIOS.length] as ScenarioName;
}

export function simulateClock(options: ClockRunOptions): RunResult {
  const { seed } = options;
  const name = options.scenario ?? scenarioOfSeed(seed);
  const random = seededRandom(`clock/${name}/${seed}`);
  const scenario = scenarioOf(name, random.fork('scenario'));
  const world = new World<Wire, SavedClock>({
    seed: `clock/${name}/${seed}/world`,
    delay: scenario.delay,
    ...(options.onLine === undefined ? {} : { onLine: options.onLine }),
  });
  const site = new SimulatedSite(world, scenario, options);
  const members = world.processes.map(({ id }) => id);
  const schedule = { profile: scenario.faults, members, others: [], endMs: scenario.settledMs - 30_000 };
  const faults = options.faults ?? faultSchedule(random.fork('faults'), schedule).filter(isOfInterest);
  const violation = violationOf(world, () => site.run(faults));
  return {
    violation,
    faults,
    hash: world.trace.hash,
    events: world.events,
    virtualMs: world.nowMs,
    counts: { looks: site.looks, masters: site.term, spreadMaxUs: Math.round(site.spreadMaxMs * 1_000) },
  };
}

/** Excludes sudden drift changes of hundreds of ppm: the guarantees assume rates that are stable for a minute. */
function isOfInterest({ kind }: Fault): boolean {
  return kind !== 'clockDrift' && kind !== 'corruption';
}

interface Watched {
  member: SimMember;
  atMs: number;
  ms: number;
  steps: number;
}

interface Reading {
  id: number;
  ms: number;
  uncertaintyMs: number;
  /** The reading's time base: UTC, or a relative epoch. */
  truth: string;
}

class SimulatedSite {
  looks = 0;
  term = 0;
  spreadMaxMs = 0;
  readonly #world: World<Wire, SavedClock>;
  readonly #scenario: ClockScenario;
  readonly #options: ClockRunOptions;
  readonly #members = new Map<number, SimMember>();
  readonly #watched = new Map<number, Watched>();
  readonly #systemSteps: SystemSteps | undefined;
  readonly #knownOffsetsS = new Set([0]);
  #leader = 0;
  #leaderLife: SimMember | undefined;
  #candidate: { process: number; sinceMs: number } | undefined;

  constructor(world: World<Wire, SavedClock>, scenario: ClockScenario, options: ClockRunOptions) {
    this.#world = world;
    this.#scenario = scenario;
    this.#options = options;
    const random = world.random.fork('clocks');
    for (let each = 0; each < scenario.gateways; each++) {
      const boot = memberBoot(
        (process) => this.#lieOf(process),
        (process, member) => this.#members.set(process, member),
      );
      const process = world.add(boot);
      process.clock.setDrift(0, (random.next() * 2 - 1) * DRIFT_PPM_MAX);
      process.clock.stepWall((random.next() * 2 - 1) * WALL_OFFSET_MS_MAX);
      // The node has already read its wall clock, so restart it to apply the offset.
      process.crash('kill');
      process.start();
    }
    this.#systemSteps = scenario.hasWrongClocks ? new SystemSteps(world) : undefined;
    if (scenario.asymmetryMs > 0) {
      const { delay } = scenario;
      const slow = { ...delay, minMs: delay.minMs + scenario.asymmetryMs, meanMs: delay.meanMs + scenario.asymmetryMs };
      world.network.setDelay(1, 2, slow);
    }
    // Datagrams may be reordered.
    world.network.reordering.begin(1);
    if (scenario.loss > 0) world.network.loss.begin(scenario.loss);
    if (scenario.killEveryMs !== undefined) this.#killLater(scenario.killEveryMs);
    if (scenario.referenceMs !== undefined) for (const { id } of world.processes) this.#referLater(id);
  }

  run(faults: readonly Fault[]): void {
    scheduleFaults(this.#world, faults);
    const look = (): void => {
      this.#lead();
      this.#look();
      this.#world.after(LOOK_EVERY_MS, look);
    };
    look();
    this.#world.runUntil(this.#scenario.endMs);
  }

  /** The lowest running gateway becomes leader after ELECTION_MS. */
  #lead(): void {
    const up = this.#world.processes.find(({ isUp, isPaused }) => isUp && !isPaused)?.id ?? 0;
    const nowMs = this.#world.nowMs;
    if (up !== this.#candidate?.process) this.#candidate = { process: up, sinceMs: nowMs };
    // A restarted leader must be re-elected.
    const life = this.#members.get(up);
    const isOther = up !== this.#leader || life !== this.#leaderLife;
    if (up !== 0 && isOther && nowMs - this.#candidate.sinceMs >= ELECTION_MS) {
      this.#leader = up;
      this.#leaderLife = life;
      this.term += 1;
    }
    // Tell every gateway its role at each check, since a restarted gateway has forgotten it.
    for (const process of this.#world.processes) {
      if (process.isUp && !process.isPaused) this.#tellRole(process.id);
    }
  }

  #tellRole(process: number): void {
    const member = this.#members.get(process);
    if (member === undefined || this.#leader === 0) return;
    const members = this.#world.processes.map(({ id }) => nameOf(id));
    const isMaster = process === this.#leader && member === this.#leaderLife;
    member.do({ type: 'role', term: this.term, isMaster, leader: nameOf(this.#leader), members });
  }

  #killLater(everyMs: number): void {
    this.#world.after(everyMs, () => {
      const leader = this.#leader;
      if (leader !== 0) {
        const process = this.#world.process(leader);
        process.crash('kill');
        this.#world.after(this.#scenario.restartMs, () => process.start());
      }
      this.#killLater(everyMs);
    });
  }

  #referLater(id: number): void {
    const { referenceMs, referenceEndMs } = this.#scenario;
    const random = this.#world.random.fork(`reference ${id}`);
    const refer = (): void => {
      const process = this.#world.process(id);
      if (process.isUp && !process.isPaused && referenceMs !== undefined) {
        const utcMs = WALL_START_MS + this.#world.nowMs + (random.next() * 2 - 1) * referenceMs * 0.9;
        this.#members.get(id)?.do({
          type: 'reference',
          atMs: process.monotonicMs(),
          utcMs,
          uncertaintyMs: referenceMs,
        });
      }
      if (referenceEndMs === undefined || this.#world.nowMs < referenceEndMs)
        this.#world.after(REFERENCE_EVERY_MS, refer);
    };
    this.#world.after(random.next() * 2_000, refer);
  }

  #lieOf(process: number): Lie | undefined {
    const lie = this.#scenario.liars.find((liar) => liar.process === process);
    if (lie === undefined) return undefined;
    if (lie.kind === 'tenSeconds') return { stampMs: () => 10_000, shownMs: () => 10_000 };
    return { stampMs: (ms) => ms * 300 * PPM, shownMs: (ms) => ms * 100 * PPM };
  }

  #look(): void {
    const honest = this.#world.processes.filter(
      ({ id, isUp }) => isUp && !this.#scenario.liars.some((liar) => liar.process === id),
    );
    const readings: Reading[] = [];
    this.#noteKnownTimes(this.#world.processes.map(({ clock }) => clock.wallMs(this.#world.nowMs)));
    for (const { id } of honest) {
      const member = this.#members.get(id) as SimMember;
      const { ms, uncertaintyMs } = member.at();
      if (!Number.isFinite(uncertaintyMs)) continue;
      // Skip the checks until the system clock correction has reached every gateway, since the clocks step and differ meanwhile.
      if (this.#systemSteps?.isCorrecting) continue;
      this.#systemSteps?.check(id, ms - (WALL_START_MS + this.#world.nowMs));
      this.#checkSteady(id, member, ms);
      readings.push({ id, ms, uncertaintyMs, truth: `${member.node.clock.kind} ${member.node.epoch}` });
      this.#world.trace.mark(ms, uncertaintyMs);
      if (member.node.clock.kind === 'absolute') this.#checkTruth(id, ms, uncertaintyMs);
    }
    this.#noteKnownTimes(readings.map(({ ms }) => ms));
    this.#checkPairs(readings);
    if (this.#world.nowMs < this.#scenario.settledMs || readings.length < 2) return;
    const alike = readings.filter(({ truth }) => truth === readings[0]?.truth);
    const all = alike.map(({ ms }) => ms);
    const spreadMs = Math.max(...all) - Math.min(...all);
    this.looks += 1;
    this.spreadMaxMs = Math.max(this.spreadMaxMs, spreadMs);
    const uncertaintyMs = Math.max(...readings.map((reading) => reading.uncertaintyMs));
    this.#options.onSettled?.({ spreadMs, uncertaintyMs });
  }

  /** Whether a step may land here: near true time, or near a time that a system clock or a gateway showed at an earlier check. */
  #isKnownTime(ms: number): boolean {
    const offsetMs = ms - (WALL_START_MS + this.#world.nowMs);
    return [...this.#knownOffsetsS].some((knownS) => Math.abs(offsetMs - knownS * 1_000) <= LANDING_ERROR_MS_MAX);
  }

  #noteKnownTimes(times: readonly number[]): void {
    for (const ms of times) this.#knownOffsetsS.add(Math.round((ms - WALL_START_MS - this.#world.nowMs) / 1_000));
  }

  /** Within one boot, a synchronised clock must not run backwards, exceed the rate limit, or step again. */
  #checkSteady(id: number, member: SimMember, ms: number): void {
    const atMs = member.monotonicMs();
    const { steps } = member.node.clock;
    const before = this.#watched.get(id);
    this.#watched.set(id, { member, atMs, ms, steps });
    if (before === undefined || before.member !== member) return;
    const passedMs = atMs - before.atMs;
    const wentMs = ms - before.ms;
    if (steps !== before.steps) {
      // A large step is allowed only in runs with faults, which set system clocks and can leave a clock too far off to slew.
      const isLarge = Math.abs(wentMs - passedMs) > STEP_MS_MIN;
      if (this.#scenario.faults !== 'calm' && isLarge && this.#isKnownTime(ms)) return;
      throw new Violation(`g${id} was set again, by ${Math.round(wentMs - passedMs)} ms, ${steps} times in all`);
    }
    const boundMs = passedMs * 500 * PPM + ROUNDING_MS;
    if (wentMs < 0) throw new Violation(`g${id} went back by ${-wentMs} ms`);
    if (Math.abs(wentMs - passedMs) > boundMs) throw new Violation(`g${id} went ${wentMs} ms in ${passedMs} ms`);
  }

  #checkTruth(id: number, ms: number, uncertaintyMs: number): void {
    const errorMs = ms - (WALL_START_MS + this.#world.nowMs);
    if (Math.abs(errorMs) <= uncertaintyMs + ROUNDING_MS) return;
    throw new Violation(`g${id} is ${errorMs} ms off UTC and says ± ${uncertaintyMs}`);
  }

  #checkPairs(readings: readonly Reading[]): void {
    for (const [nth, one] of readings.entries()) {
      for (const other of readings.slice(nth + 1)) {
        // Readings with different time bases (UTC, or different relative epochs) are not comparable.
        if (one.truth !== other.truth) continue;
        const apartMs = Math.abs(one.ms - other.ms);
        if (apartMs <= one.uncertaintyMs + other.uncertaintyMs + ROUNDING_MS) continue;
        throw new Violation(
          `g${one.id} and g${other.id} are ${apartMs} ms apart and say ± ${one.uncertaintyMs} and ± ${other.uncertaintyMs}`,
        );
      }
    }
  }
}

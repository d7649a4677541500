import type { SavedClock } from '../../../gateway/clock-sync/core/index.ts';
import { Violation } from '../violation.ts';
import type { World } from '../world/index.ts';
import type { Wire } from './member.ts';

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;
/** Three hours behind, in 1970, and a year ahead. */
const WRONG_MS = [-3 * HOUR_MS, -55 * YEAR_MS, YEAR_MS];
const CORRECTIONS_END_MS = 60_000;
/** Time for mesh time to follow corrected system clocks: the site's limit of 15 s, minus a broker's polling interval. */
const FOLLOWS_WITHIN_MS = 11_000;
const ERROR_MS_MAX = 2_000;

/**
 * Every machine boots with a wrong system clock, and NTP corrects each at its own moment. Once a majority is right, mesh time must be
 * right too, and stay so when one machine's clock goes wrong again.
 */
export class SystemSteps {
  readonly #world: World<Wire, SavedClock>;
  readonly #dueMs: number;

  constructor(world: World<Wire, SavedClock>) {
    this.#world = world;
    const random = world.random.fork('system steps');
    const anyWrongMs = (): number => WRONG_MS[random.below(WRONG_MS.length)] as number;
    const sharedMs = anyWrongMs();
    const correctionsMs = world.processes.map((process) => {
      const wrongMs = random.next() < 0.7 ? sharedMs : anyWrongMs() + random.next() * HOUR_MS;
      process.clock.stepWall(wrongMs);
      process.crash('kill');
      process.start();
      const atMs = random.next() * CORRECTIONS_END_MS;
      world.after(atMs, () => process.clock.stepWall(-wrongMs));
      return atMs;
    });
    const majorityMs = correctionsMs.sort((a, b) => a - b)[correctionsMs.length >> 1] as number;
    this.#dueMs = majorityMs + FOLLOWS_WITHIN_MS;
    const stray = world.process(1 + random.below(world.processes.length));
    world.after(2 * CORRECTIONS_END_MS, () => stray.clock.stepWall(anyWrongMs()));
  }

  get isCorrecting(): boolean {
    return this.#world.nowMs < this.#dueMs;
  }

  check(id: number, errorMs: number): void {
    if (Math.abs(errorMs) > ERROR_MS_MAX)
      throw new Violation(`g${id} is ${Math.round(errorMs)} ms off its system clocks`);
  }
}

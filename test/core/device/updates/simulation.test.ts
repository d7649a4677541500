import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  afterFailure,
  NEW_DEVICE,
  type RunRecord,
  recordFor,
  runningVersion,
  stepUpdate,
  type UpdateEvent,
} from '../../../../core/device/updates/index.ts';
import { cases } from '../../../support/tier.ts';

/**
 * A simulated release, which shows its `fault` from start number `fromStart` on. It crashes immediately (`at once`), crashes after passing
 * its health check (`delayed`), or fails that check (`unhealthy`).
 */
interface Release {
  fromStart: number;
  fault: 'none' | 'at once' | 'delayed' | 'unhealthy';
  attempt: number;
}
const GOOD: Release = { fromStart: 1, fault: 'none', attempt: 1 };
const POWER_CUT = Symbol();

/** A simulated device that installs and runs releases. `steps` counts its state writes; the power fails before each write in `cuts`. */
class Device {
  state = NEW_DEVICE;
  record: RunRecord | undefined;
  steps = 0;
  cuts: number[] = [];
  outages: number[] = [];
  readonly releases = [{ ...GOOD, starts: 0 }];

  /** Boots until a release keeps running and has nothing to fetch. */
  boot(): void {
    for (let starts = 0; starts < 100; starts++) {
      try {
        if (this.#run()) return;
      } catch (error) {
        if (error !== POWER_CUT) throw error;
      }
    }
    expect.fail(`The device never settles: ${JSON.stringify(this.state)}`);
  }

  #write(change: Partial<Pick<Device, 'state' | 'record'>>): void {
    if (this.cuts.includes(this.steps++)) throw POWER_CUT;
    Object.assign(this, change);
  }

  /** Returns whether the event had an effect. */
  #take(event: UpdateEvent): boolean {
    const { state, effects } = stepUpdate(this.state, event);
    this.#write({ state });
    return effects.length > 0;
  }

  #run(): boolean {
    this.#take({ type: 'started' });
    if (this.state.runs !== undefined) this.#write({ record: recordFor(this.state, this.record) });
    const release = this.releases[runningVersion(this.state)]!;
    const fault = ++release.starts >= release.fromStart ? release.fault : 'none';
    if (fault !== 'at once') {
      const verdict: UpdateEvent = fault === 'unhealthy' ? { type: 'unwell', reason: 'Silent.' } : { type: 'well' };
      if (this.#take(this.outages.includes(this.steps) ? { type: 'postponed' } : verdict)) return false;
    }
    if (fault === 'at once' || fault === 'delayed') {
      const { state, record } = afterFailure(this.state, this.record!, 'crashed');
      this.#write({ record });
      this.#write({ state });
      return false;
    }
    const wanted = { version: this.releases.length - 1, attempt: this.releases.at(-1)!.attempt };
    return !(this.#take({ type: 'desired', wanted }) && this.#take({ type: 'fetched', wanted }));
  }
}

/** Offers each release to a device and checks the outcome. Returns the number of writes, each a point at which the power can be cut. */
function simulate(releases: Release[], cuts: number[], outages: number[]): number {
  const device = Object.assign(new Device(), { cuts, outages });
  for (const release of [...releases, GOOD]) {
    const version = device.releases.push({ ...release, starts: 0 }) - 1;
    for (let boots = 0; boots < 3; boots++) device.boot();
    const { trial, failed, provenVersion } = device.state;
    expect(trial).toBeUndefined();
    if (release.fault === 'none') expect([runningVersion(device.state), failed]).toEqual([version, undefined]);
    else if (runningVersion(device.state) !== version) {
      expect(failed).toMatchObject({ version, attempt: release.attempt, code: 'UPDATE_UNHEALTHY' });
    }
    if (release.fault === 'at once' && release.fromStart <= 2) expect(provenVersion).toBeLessThan(version);
  }
  return device.steps;
}

it('ends on a release that runs and takes the next, with a power cut at each step', async () => {
  const release = fc.record<Release>({
    fromStart: fc.integer({ min: 1, max: 9 }),
    fault: fc.constantFrom('none', 'at once', 'delayed', 'unhealthy'),
    attempt: fc.constantFrom(1, 2),
  });
  const steps = fc.array(fc.nat(80), { maxLength: 30, size: 'max' });
  await fc.assert(
    fc.property(fc.array(release, { minLength: 1, maxLength: 4 }), steps, steps, (releases, cuts, outages) => {
      for (let step = simulate(releases, [], []); step >= 0; step--) simulate(releases, [step], []);
      simulate(releases, cuts, outages);
    }),
    { numRuns: cases(40), seed: Number(process.env['LATTICE_TEST_SEED'] ?? 1) },
  );
});

import { describe, expect, it } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { errorsOf } from '../../bench/clock/errors.ts';
import { SAMPLE_MS } from '../../bench/clock/member-spec.ts';
import type { Member as MemberProcess } from '../../bench/clock/site.ts';
import { eventually } from '../../support/eventually.ts';

/** Limit on how far mesh time may shift against the monotonic clock. A larger stated uncertainty, as on a busy machine, raises it. */
const MOVED_MS_MAX = 1;
const RATE_PPM_MAX = 500;
/** Extra tolerance, because the clock may be corrected between a sample's nominal time and the moment it is read. */
const READ_LATE_MS = 0.02;

export const MEMBERS = [7, -7, 0].map((wallAheadMs, at) => ({ name: `gw-${at + 1}`, wallAheadMs }));

export type Member = Pick<MemberProcess, 'name' | 'samples' | 'faults' | 'kill'>;

/** Tests a site of MEMBERS whose clocks are synchronised under gw-1. */
export function testFailover(site: { member(name: string): Member; lead(name: string): void }): void {
  describe('the clocks of gateways whose master is killed', () => {
    it('go on without a step, never backwards, and within their stated uncertainty', async () => {
      const startMs = systemClock.monotonicMs();
      const [second, third] = [site.member('gw-2'), site.member('gw-3')];
      await samplesUntil([second, third], startMs + 3_000);

      // Kills the leader, and waits 1.5 s before appointing the next, to simulate the time that failure detection takes.
      await site.member('gw-1').kill();
      const killedMs = systemClock.monotonicMs();
      await samplesUntil([second, third], killedMs + 1_500);
      site.lead('gw-2');
      const ledMs = systemClock.monotonicMs();
      await samplesUntil([second, third], ledMs + 4_000);

      const apart = errorsOf(third.samples, second.samples, startMs);
      expect(apart.filter(({ atMs }) => atMs < killedMs).length).toBeGreaterThan(10);
      expect(apart.filter(({ atMs }) => atMs > ledMs).length).toBeGreaterThan(20);
      expectAgreement(third, second, startMs);
      for (const member of [second, third]) expectSteady(member, startMs);
    });

    it('also hand over from a live master', async () => {
      const [second, third] = [site.member('gw-2'), site.member('gw-3')];
      const startMs = systemClock.monotonicMs();
      site.lead('gw-3');
      await samplesUntil([second, third], startMs + 4_000);
      // The new master is the reference, and the other member follows it.
      expectAgreement(second, third, startMs);
      for (const member of [second, third]) expectSteady(member, startMs);
    });
  });
}

/**
 * Asserts that a member agrees with the master within their stated uncertainty. The size of the error depends on the machine's
 * load, so it is left to test/simulation/clock and the clock benchmark.
 */
function expectAgreement(member: Member, master: Member, fromMs: number): void {
  const ofMaster = new Map(master.samples.map(([atMs, , uncertaintyMs]) => [atMs, uncertaintyMs]));
  const errors = errorsOf(member.samples, master.samples, fromMs);
  expect(errors).not.toEqual([]);
  for (const { atMs, errorMs, uncertaintyMs } of errors) {
    expect(Math.abs(errorMs)).toBeLessThanOrEqual(uncertaintyMs + (ofMaster.get(atMs) ?? 0));
  }
}

/** Resolves once all members have reported a sample at or after this monotonic time. */
async function samplesUntil(members: readonly Member[], atMs: number): Promise<void> {
  const hasTold = ({ samples }: Member): boolean => (samples.at(-1)?.[0] ?? 0) >= atMs;
  await eventually(() => expect(members.every(hasTold)).toBe(true));
}

/**
 * Asserts that a member's synchronized time never goes backwards, and that its rate stays within the allowed deviation from the monotonic
 * clock. `faults` counts the violations seen in clock reads between the samples.
 */
function expectSteady({ name, samples, faults }: Member, fromMs: number): void {
  expect({ name, ...faults }).toMatchObject({ name, backwards: 0, offRate: 0 });
  const since = samples.filter(([atMs]) => atMs >= fromMs);
  const ahead = since.map(([atMs, shownMs]) => shownMs - atMs);
  expect(Math.max(...ahead) - Math.min(...ahead)).toBeLessThanOrEqual(
    Math.max(MOVED_MS_MAX, 2 * Math.max(...since.map(([, , uncertaintyMs]) => uncertaintyMs))),
  );
  for (const [nth, [atMs, shownMs, uncertaintyMs]] of since.entries()) {
    expect(uncertaintyMs).toBeLessThan(50);
    const before = since[nth - 1];
    if (before === undefined) continue;
    expect(atMs - before[0]).toBeCloseTo(SAMPLE_MS);
    const offMs = Math.abs(shownMs - before[1] - SAMPLE_MS);
    expect(offMs).toBeLessThan((SAMPLE_MS * RATE_PPM_MAX) / 1e6 + READ_LATE_MS);
  }
}

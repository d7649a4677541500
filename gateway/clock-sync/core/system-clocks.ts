import { DISAGREEMENT_MS } from '../../../core/base/time/index.ts';
import { type AverageName, type AverageOptions, type ClockReading, faultTolerantAverage } from './average.ts';

/*
 * Checks mesh time against the site's system clocks. NTP corrects each machine at a different moment, and any one may be wrong,
 * so the clocks vote: a time wins when more than half of the members show it. A clock that is evidently wrong abstains.
 */

/** System clocks within this distance count as agreeing. Mesh time within this distance of their majority is not stepped. */
export const SYSTEM_TOLERANCE_MS = 2_000;

/** One member's system clock; `offsetMs` is its time minus mesh time. */
export interface SystemClock extends ClockReading {
  /** Whether the clock is evidently wrong: it shows a time before this release, or before the last time that its node saved. */
  isSuspect: boolean;
}

export interface Electorate extends Pick<AverageOptions, 'trusted'> {
  average: AverageName;
  /** Names of all members that count towards the majority, including those that have not reported their system clock. */
  members: readonly string[];
}

/** How far the time that most system clocks agree on is ahead of mesh time, in ms; undefined without a majority. */
export function votedOffsetMs(clocks: readonly SystemClock[], electorate: Electorate): number | undefined {
  const suspects = clocks.filter(({ isSuspect }) => isSuspect).map(({ name }) => name);
  const voters = votersOf(electorate).filter((name) => !suspects.includes(name));
  const votes = clocks.filter(({ name }) => voters.includes(name));
  const agreed = faultTolerantAverage('cluster', votes, { gammaMs: SYSTEM_TOLERANCE_MS, trusted: [] });
  return agreed !== undefined && agreed.accepted.length * 2 > voters.length ? agreed.offsetMs : undefined;
}

/** Why these clocks do not confirm mesh time; undefined if they do. */
export function systemDoubt(
  clocks: readonly SystemClock[],
  electorate: Electorate,
): 'behind' | 'disagrees' | undefined {
  const voters = votersOf(electorate);
  const isNear = ({ offsetMs }: SystemClock): boolean => Math.abs(offsetMs) <= DISAGREEMENT_MS;
  const credible = clocks.filter(({ name, isSuspect }) => !isSuspect && voters.includes(name));
  if (credible.length > 0) return credible.filter(isNear).length * 2 > credible.length ? undefined : 'disagrees';
  if (!clocks.some(isNear)) return 'disagrees';
  return clocks.some((clock) => isNear(clock) && !clock.isSuspect) ? undefined : 'behind';
}

/** The members whose system clocks vote: the trusted ones if `time.average` is `median` and any are named, otherwise all. */
function votersOf({ average, trusted, members }: Electorate): readonly string[] {
  const named = average === 'median' ? members.filter((name) => trusted.includes(name)) : [];
  return named.length > 0 ? named : members;
}

import { afterEach, describe, expect, it, vi } from 'vitest';
import * as claims from '../../../gateway/cluster/membership/core/claim.ts';
import { MEMBER_STATES, Swim, type SwimEvent } from '../../../gateway/cluster/membership/core/index.ts';
import { LocalHealth } from '../../../gateway/cluster/membership/core/local-health.ts';
import { Suspicion } from '../../../gateway/cluster/membership/core/suspicion.ts';
import { type MembershipRunOptions, simulateMembership } from './index.ts';

vi.mock('../../../gateway/cluster/membership/core/claim.ts', { spy: true });

/** Small but sufficient to catch the planted bugs. The same seeds pass without a bug. */
const LOSSY = { scenario: 'lossy', changed: { gateways: 30, endMs: 6_000 } } as const;
const SEEDS = 2;

/** The first violation in SEEDS runs. */
function caught(run: Omit<MembershipRunOptions, 'seed'>): string | undefined {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { violation } = simulateMembership({ ...run, seed });
    if (violation !== undefined) return violation;
  }
  return undefined;
}

/** Strips all updates about the member itself from an event. */
function withoutOneself(name: string, event: SwimEvent): SwimEvent {
  if (event.type !== 'message') return event;
  const { message } = event;
  const updates = message.updates.filter((update) => update.name !== name);
  if (message.type !== 'sync') return { ...event, message: { ...message, updates } };
  const members = message.members.filter((member) => member.name !== name);
  return { ...event, message: { ...message, updates, members } };
}

describe('a planted bug is caught:', () => {
  afterEach(() => vi.restoreAllMocks());

  it('none without a planted bug', () => {
    expect(caught(LOSSY)).toBeUndefined();
  });

  it('a member that does not refute', () => {
    const honest = Swim.prototype.step;
    vi.spyOn(Swim.prototype, 'step').mockImplementation(function (this: Swim, event, nowMs) {
      return honest.call(this, withoutOneself(this.name, event), nowMs);
    });
    expect(caught(LOSSY)).toMatch(/dead, which lives/);
    expect(caught({ scenario: 'restart' })).toMatch(/for dead|for suspect/);
  });

  it('an incarnation that is ignored', () => {
    vi.mocked(claims.precedence).mockImplementation(
      (one, other) => MEMBER_STATES.indexOf(one.state) - MEMBER_STATES.indexOf(other.state),
    );
    expect(caught(LOSSY)).toMatch(/dead, which lives/);
  });

  it('a member that does not doubt itself', () => {
    vi.spyOn(LocalHealth.prototype, 'note').mockImplementation(() => {});
    expect(caught({ scenario: 'slow', changed: { endMs: 10_000 } })).toMatch(/suspicions a minute|dead, which lives/);
  });

  it('the minimum timeout for every suspicion', () => {
    vi.spyOn(Suspicion.prototype, 'deadlineMs', 'get').mockImplementation(function (this: Suspicion) {
      return this.startMs + 750;
    });
    expect(caught(LOSSY)).toMatch(/dead, which lives/);
  });
});

import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { Pace } from '../../../../../gateway/cluster/consensus/node/pace.ts';

const TICK_MS = 15;
const ELECTION_TICKS = 10;
const HEARTBEAT_MS = 30;

/** A follower with punctual ticks, starting at 0 ms. */
class Follower {
  readonly pace = new Pace(TICK_MS, ELECTION_TICKS);
  #tickMs: number;
  #tickEndMs: number;
  #nowMs = 0;

  constructor() {
    this.#tickMs = this.pace.beginTick(false, 0).lengthMs;
    this.#tickEndMs = this.#tickMs;
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The current minimum election timeout. */
  get electionMs(): number {
    this.#wait(this.#tickEndMs - this.#nowMs);
    return this.#tickMs * ELECTION_TICKS;
  }

  /** Receives a heartbeat after this much silence. */
  hears(silenceMs: number, { term = 2, from = 1, isReplaced = false } = {}): this {
    this.#wait(silenceMs);
    this.pace.heard({ type: 'MsgHeartbeat', term, from }, term + Number(isReplaced), this.#nowMs);
    return this;
  }

  hearsOften(forMs: number): this {
    for (const endMs = this.#nowMs + forMs; this.#nowMs < endMs;) this.hears(HEARTBEAT_MS);
    return this;
  }

  /** Blocks the event loop. */
  stalls(forMs: number): this {
    this.#nowMs += forMs;
    return this;
  }

  #wait(forMs: number): void {
    const endMs = this.#nowMs + forMs;
    while (this.#tickEndMs <= endMs) {
      this.#nowMs = Math.max(this.#nowMs, this.#tickEndMs);
      this.#tickMs = this.pace.beginTick(false, this.#nowMs).lengthMs;
      this.#tickEndMs = this.#nowMs + this.#tickMs;
    }
    this.#nowMs = endMs;
  }
}

const CONFIGURED_MS = TICK_MS * ELECTION_TICKS;

describe('follower timing', () => {
  test('is as configured while the leader is heard from often', () => {
    expect(new Follower().hearsOften(1_000).electionMs).toBe(CONFIGURED_MS);
  });

  test('waits three times the second longest silence of a live leader before an election', () => {
    const { electionMs } = new Follower().hears(0).hears(100).hears(130);
    expect(Math.abs(electionMs - 300)).toBeLessThan(10);
  });

  test('is not changed by a single hiccup, however long', () => {
    expect(new Follower().hearsOften(500).hears(2_000).hearsOften(100).electionMs).toBe(CONFIGURED_MS);
  });

  test('is stretched no more than twenty times', () => {
    expect(new Follower().hears(0).hears(10_000).hears(10_000).electionMs).toBe(20 * CONFIGURED_MS);
  });

  test('does not count the silence before another leader, or another term', () => {
    const follower = new Follower().hears(0);
    for (const term of [3, 4, 5]) follower.hears(5_000, { term, from: 2 });
    expect(follower.electionMs).toBe(CONFIGURED_MS);
  });

  test('does not count the silence before a leader that was replaced learns of it', () => {
    const follower = new Follower().hears(0);
    for (let nth = 0; nth < 3; nth++) follower.hears(1_000, { isReplaced: true });
    expect(follower.electionMs).toBe(CONFIGURED_MS);
  });

  test('does not count its own stalls', () => {
    const follower = new Follower().hears(0);
    for (let nth = 0; nth < 20; nth++) follower.stalls(400).hears(HEARTBEAT_MS);
    expect(follower.electionMs).toBe(CONFIGURED_MS);
  });

  test('forgets half of a silence in five seconds, and all that matters in half a minute', () => {
    const follower = new Follower().hears(0).hears(400).hears(400);
    const { electionMs } = follower;
    expect(electionMs).toBeGreaterThan(1_100);
    expect(Math.abs(follower.hearsOften(5_000).electionMs / electionMs - 0.5)).toBeLessThan(0.05);
    expect(follower.hearsOften(25_000).electionMs).toBe(CONFIGURED_MS);
  });

  test('is longer than any silence of a leader that is blocked for up to 200 ms, half of the time', () => {
    const random = seededRandom('blocked');
    const follower = new Follower().hears(0);
    const draw = (): number => 10 + 190 * random.next();
    let missed = 0;
    while (follower.nowMs < 600_000) {
      const blockedMs = draw();
      // The follower hears nothing while the leader is blocked, and then for one more heartbeat interval.
      const silenceMs = blockedMs + HEARTBEAT_MS;
      if (follower.nowMs > 5_000 && silenceMs >= follower.electionMs) missed += 1;
      follower.hears(silenceMs).hearsOften(draw());
    }
    expect(missed).toBe(0);
  });
});

describe('leader timing', () => {
  /** A leader whose two followers respond alternately, each every `silenceMs`. */
  function leaderAnsweredEvery(silenceMs: number): { pace: Pace; nowMs: number } {
    const pace = new Pace(TICK_MS, ELECTION_TICKS);
    let nowMs = 0;
    for (let answers = 0; answers < 10; answers++) {
      pace.heard({ type: 'MsgHeartbeatResp', term: 2, from: 2 + (answers % 2) }, 2, nowMs);
      for (const endMs = nowMs + silenceMs / 2; nowMs < endMs; nowMs += TICK_MS) pace.beginTick(true, nowMs);
    }
    return { pace, nowMs };
  }

  test('is as configured while followers respond often', () => {
    const { pace, nowMs } = leaderAnsweredEvery(2 * TICK_MS);
    expect(pace.beginTick(true, nowMs)).toEqual({ lengthMs: TICK_MS, electionTicks: 1 });
  });

  test("waits three times a follower's silence for a quorum, and keeps the heartbeat rate", () => {
    const { pace, nowMs } = leaderAnsweredEvery(20 * TICK_MS);
    const { lengthMs, electionTicks } = pace.beginTick(true, nowMs);
    expect(lengthMs).toBe(TICK_MS);
    const timeoutTicks = ELECTION_TICKS / electionTicks;
    expect(Math.abs(timeoutTicks - 60)).toBeLessThan(3);
  });
});

test('ticks are long while a leader is known, and its slower heartbeats do not lengthen an election', () => {
  const pace = new Pace(TICK_MS, ELECTION_TICKS, { slackMs: 85, heartbeatTicks: 2 });
  for (let nowMs = 0; nowMs < 2_000; nowMs += 100) {
    if (nowMs % 200 === 0) pace.heard({ type: 'MsgHeartbeat', term: 1, from: 1 }, 1, nowMs);
    expect(pace.beginTick(false, nowMs, true)).toEqual({ lengthMs: 100, electionTicks: 1 });
  }
  expect(pace.beginTick(false, 2_000, false).lengthMs).toBe(TICK_MS);
});

test('at the default length, ticks run in pairs every 500 ms, and an election needs 2 to 4 s of silence', () => {
  const pace = new Pace(TICK_MS, ELECTION_TICKS, { slackMs: 200 - TICK_MS, heartbeatTicks: 2 });
  for (let nowMs = 0; nowMs < 5_000; nowMs += 500) {
    pace.heard({ type: 'MsgHeartbeat', term: 1, from: 1 }, 1, nowMs);
    const { lengthMs, electionTicks, batch } = pace.beginTick(false, nowMs);
    expect([lengthMs, batch]).toEqual([500, 2]);
    // Election timeouts of 10 to 19 ticks expire after 5 to 8 batches of ticks, which run 500 ms apart. Five batches can take as little as
    // 2 s, since the first may run right after a heartbeat.
    expect([10, 19].map((timeout) => Math.ceil(timeout / (2 * electionTicks)))).toEqual([5, 8]);
  }
  expect(pace.beginTick(false, 5_000, false)).toEqual({ lengthMs: TICK_MS, electionTicks: 1 });
});

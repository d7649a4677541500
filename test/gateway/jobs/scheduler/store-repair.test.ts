import { pino } from 'pino';
import { describe, expect, it, vi } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { StoreRepairs } from '../../../../gateway/jobs/scheduler/index.ts';
import type { RepairSide } from '../../../../gateway/outputs/index.ts';

const MINUTE_MS = 60_000;
const columns = ['name', 'duration', 'shardGroupDuration', 'replicaN', 'default'];

/** An empty fake store that counts its queries, which show whether it is being compared. */
function storeOf(name: string, clock: VirtualClock) {
  const state = { startedMs: clock.wallMs(), isUp: true, asked: 0 };
  const noteComplete = vi.fn(async () => {});
  const side: RepairSide = {
    name,
    database: 'lattice',
    noteComplete,
    async query(statement) {
      state.asked++;
      if (!state.isUp) throw new LatticeError('STORE_UNREACHABLE', `${name} is away`);
      return statement.startsWith('SHOW RETENTION') ? [{ columns, values: [['autogen', '0s', '168h', 1, true]] }] : [];
    },
    startedMs: async () => state.startedMs,
    readExact: async () => [],
    writeTo: async () => ({ rejected: [] }),
    close: async () => {},
  };
  return { side, state, noteComplete };
}

function setUp() {
  const clock = new VirtualClock();
  const [a, b] = [storeOf('a', clock), storeOf('b', clock)];
  const pairs = [
    { from: a.side, to: b.side, isGroup: true },
    { from: b.side, to: a.side, isGroup: true },
  ];
  const missed = vi.fn(() => 0);
  const repairs = new StoreRepairs({ schedule: '* * * * *', pairs, clock, missed, onRepaired: () => {} });
  const context = {
    fence: { scope: 's', token: 1 },
    signal: new AbortController().signal,
    log: pino({ level: 'silent' }),
  };
  const run = (isAskedFor = false) => repairs.job().run({ ...context, isAskedFor });
  return { clock, a, b, missed, repairs, run };
}

describe('the job that compares stores', () => {
  it('marks a store complete once all data from before its start was compared', async () => {
    const { clock, a, b, run } = setUp();
    expect(await run()).toBe('all stores are in sync');
    // The store is not marked complete yet: points written just before it started may still be in flight to the other store.
    expect(a.noteComplete).not.toHaveBeenCalled();
    clock.advance(5 * MINUTE_MS);
    await run();
    expect(a.noteComplete).toHaveBeenCalled();
    b.noteComplete.mockClear();
    b.state.startedMs = clock.wallMs();
    await run();
    expect(b.noteComplete).not.toHaveBeenCalled();
    clock.advance(5 * MINUTE_MS);
    await run();
    expect(b.noteComplete).toHaveBeenCalled();
  });

  it('compares again after an hour, and at once after a start', async () => {
    const { clock, a, run } = setUp();
    clock.advance(5 * MINUTE_MS);
    await run();
    const { asked } = a.state;
    clock.advance(5 * MINUTE_MS);
    await run();
    expect(a.state.asked).toBe(asked);
    clock.advance(60 * MINUTE_MS);
    await run();
    expect(a.state.asked).toBe(2 * asked);
    a.state.startedMs = clock.wallMs();
    await run();
    expect(a.state.asked).toBe(3 * asked);
  });

  it('compares on request, and when a store has missed data, until that is repaired', async () => {
    const { clock, a, missed, run } = setUp();
    clock.advance(5 * MINUTE_MS);
    await run();
    const { asked } = a.state;
    clock.advance(5 * MINUTE_MS);
    await run(true);
    expect(a.state.asked).toBe(2 * asked);
    missed.mockReturnValue(7);
    for (const times of [3, 4, 4]) {
      clock.advance(5 * MINUTE_MS);
      await run();
      expect(a.state.asked).toBe(times * asked);
    }
  });

  it('fails when a store is offline, and names the failed comparison', async () => {
    const { a, repairs, run } = setUp();
    a.state.isUp = false;
    await expect(run()).rejects.toMatchObject({ code: 'STORE_UNREACHABLE' });
    expect(repairs.status).toMatchObject([
      { from: 'a', to: 'b', state: 'failed', reason: expect.stringContaining('a is away') },
      { from: 'b', to: 'a', state: 'failed' },
    ]);
    a.state.isUp = true;
    await run();
    expect(repairs.status.map(({ state }) => state)).toEqual(['done', 'done']);
  });
});

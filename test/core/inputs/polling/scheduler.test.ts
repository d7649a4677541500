import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { delay, VirtualClock } from '../../../../core/base/time/index.ts';
import { type Poller, Scheduler } from '../../../../core/inputs/polling/index.ts';

interface Unit {
  bus: string;
  costMs: number;
  isDead?: boolean;
}

function setUp() {
  const clock = new VirtualClock();
  const seen = { open: 0, opened: 0, overlaps: 0, writes: [] as string[] };
  const poller: Poller<Unit> = {
    schema: z.any(),
    endpointOf: ({ bus }) => ({ key: bus, isLocal: false }),
    sourceOf: ({ bus }) => bus,
    pointsOf: () => [],
    async open() {
      let isBusy = false;
      seen.open++;
      seen.opened++;
      return {
        async read(unit) {
          if (isBusy) seen.overlaps++;
          isBusy = true;
          await delay(clock, unit.costMs);
          isBusy = false;
          if (unit.isDead) throw new Error('timeout');
          return { values: { level: 1 }, errors: [] };
        },
        write: async (_, point) => void seen.writes.push(point),
        close: () => void seen.open--,
      };
    },
  };
  const scheduler = new Scheduler(clock);
  const add = (settings: Unit, everyMs = 1_000) => {
    const counts = { ok: 0, failed: 0, skipped: 0 };
    const job = scheduler.add({
      poller,
      settings,
      everyMs,
      onPoll: (result, skipped) => {
        counts[result instanceof Error ? 'failed' : 'ok']++;
        counts.skipped += skipped;
      },
    });
    return { ...job, counts };
  };
  const run = async (durationMs: number): Promise<void> => {
    const endMs = clock.monotonicMs() + durationMs;
    for (await setImmediate(); clock.monotonicMs() < endMs; await setImmediate())
      clock.advance(Math.min(clock.nextDueMs() ?? endMs, endMs) - clock.monotonicMs());
  };
  return { clock, seen, add, run };
}

describe('Scheduler', () => {
  it('polls at once and then without drift, on one connection for each endpoint', async () => {
    const { seen, add, run } = setUp();
    const jobs = [
      add({ bus: 'a', costMs: 300 }),
      add({ bus: 'a', costMs: 300 }),
      add({ bus: 'b', costMs: 900 }, 10_000),
    ];
    await run(59_950);
    expect(jobs.map(({ counts }) => counts.ok)).toEqual([60, 60, 6]);
    expect(seen).toMatchObject({ opened: 2, overlaps: 0 });
  });

  it('shares an overloaded endpoint fairly, and counts the polls that it skips', async () => {
    const { add, run } = setUp();
    const jobs = [1, 2, 3, 4].map(() => add({ bus: 'a', costMs: 500 }));
    await run(100_000);
    for (const { counts } of jobs) {
      expect(counts.ok).toBe(50);
      expect(counts.ok + counts.skipped).toBeGreaterThanOrEqual(98);
    }
  });

  it('keeps polling a healthy device among dead ones, which recover', async () => {
    const { add, run } = setUp();
    const healthy = add({ bus: 'a', costMs: 20 });
    const units = [1, 2, 3, 4, 5].map(() => ({ bus: 'a', costMs: 2_000, isDead: true }));
    const dead = units.map((unit) => add(unit));
    await run(20_000);
    healthy.counts.ok = 0;
    await run(200_000);
    expect(healthy.counts.ok).toBeGreaterThanOrEqual(185);
    for (const { counts } of dead) expect(counts.failed).toBeGreaterThanOrEqual(2);
    for (const unit of units) Object.assign(unit, { costMs: 20, isDead: false });
    await run(25_000);
    for (const { counts } of dead) expect(counts.ok).toBeGreaterThan(0);
  });

  it('sends a command before waiting polls, but not after it has expired', async () => {
    const { seen, add, run } = setUp();
    const [first, second] = [add({ bus: 'a', costMs: 400 }), add({ bus: 'a', costMs: 400 })];
    await run(100);
    const results = Promise.allSettled([first.write('late', true, 300), first.write('timely', true, 5_000)]);
    await run(300);
    expect([seen.writes, second.counts.ok]).toEqual([['timely'], 0]);
    expect((await results)[0]).toMatchObject({ reason: { message: expect.stringContaining('expired') } });
  });

  it('leaves no timer or connection after the last job, and drops its poll in flight', async () => {
    const { clock, seen, add, run } = setUp();
    const job = add({ bus: 'a', costMs: 400 });
    await run(100);
    const removed = job.remove();
    await run(400);
    await removed;
    expect([job.counts.ok, seen.open, clock.nextDueMs()]).toEqual([0, 0, undefined]);
    await expect(job.write('relay', true, 9_000)).rejects.toThrow('no longer polled');
  });
});

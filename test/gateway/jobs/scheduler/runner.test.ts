import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { JobBench, MINUTE_MS, SCOPE, settled } from './bench.ts';

let bench: JobBench;

beforeEach(() => {
  bench = new JobBench();
});
afterEach(() => bench.stop());

describe('the jobs of a site', () => {
  it('run only on the leader, with its token, and their results are stored', async () => {
    const [a, b] = [bench.gateway('a'), bench.gateway('b')];
    await a.lead(3);
    expect(bench.runs).toEqual([]);
    bench.clock.advance(MINUTE_MS);
    await a.fire();
    await b.fire();
    expect(bench.runs).toMatchObject([{ gateway: 'a', fence: { scope: SCOPE, token: 3 } }]);
    const startedAtMs = bench.clock.wallMs();
    expect(await bench.record()).toMatchObject({ running: { startedAtMs, gateway: 'a', fencingToken: 3 } });
    bench.clock.advance(1_234);
    bench.runs[0]!.succeed('all tidy');
    await settled();
    expect(await bench.record()).toEqual({
      schedule: 'each minute',
      nextDueMs: startedAtMs + MINUTE_MS,
      last: { startedAtMs, durationMs: 1_234, gateway: 'a', fencingToken: 3, outcome: 'succeeded', detail: 'all tidy' },
    });
    expect(a.counters).toEqual({ succeeded: 1, failed: 0, cutShort: 0, overlapped: 0, madeUp: 0, fenced: 0 });
  });

  it('save the latest progress of a long run, and none after its end', async () => {
    const a = bench.gateway('a');
    await a.lead(3);
    a.runner.runNow('tidy');
    await settled();
    const run = bench.runs[0]!;
    const runningAfter = async (ms: number) => {
      bench.clock.advance(ms);
      await settled();
      return (await bench.record())?.running;
    };
    for (const done of [1, 2]) run.progress?.(done, 9, 'days');
    expect(await runningAfter(4_000)).not.toHaveProperty('progress');
    expect(await runningAfter(1_000)).toMatchObject({ gateway: 'a', progress: { done: 2, total: 9, what: 'days' } });
    run.progress?.(8, 9, 'days');
    run.succeed();
    await settled();
    run.progress?.(9, 9, 'days');
    expect(await runningAfter(10_000)).toBeUndefined();
  });

  it('are retried after a failure, and unhealthy from the third in a row until one succeeds, whoever leads', async () => {
    const [a, b] = [bench.gateway('a'), bench.gateway('b')];
    await a.lead(3);
    a.runner.runNow('tidy');
    for (const run of [0, 1, 2]) {
      expect(a.runner.problems).toEqual([]);
      if (run > 0) bench.clock.advance(MINUTE_MS);
      await settled();
      bench.runs[run]!.fail(new Error('no room'));
      await settled();
    }
    const problems = [
      {
        code: 'JOB_FAILING',
        job: 'tidy',
        subject: { job: 'tidy' },
        reason: 'The job tidy has failed 3 times in a row: no room',
      },
    ];
    expect(a.runner.problems).toEqual(problems);
    await a.lead(undefined);
    await b.lead(4);
    expect([a.runner.problems, b.runner.problems]).toEqual([[], problems]);
    bench.clock.advance(MINUTE_MS);
    await settled();
    bench.runs[3]!.succeed();
    await settled();
    expect(b.runner.problems).toEqual([]);
    bench.clock.advance(MINUTE_MS);
    await settled();
    expect(bench.runs).toHaveLength(4);
  });

  it('can be run on demand, only on the leader and never concurrently', async () => {
    const [a, b] = [bench.gateway('a'), bench.gateway('b')];
    expect(() => a.runner.runNow('tidy')).toThrow(expect.objectContaining({ code: 'JOBS_ELSEWHERE' }));
    await a.lead(3);
    const nextDueMs = (await bench.record())!.nextDueMs;
    const { startedAtMs } = a.runner.runNow('tidy');
    await settled();
    expect(bench.runs).toMatchObject([{ gateway: 'a', fence: { token: 3 } }]);
    expect(() => a.runner.runNow('tidy')).toThrow(expect.objectContaining({ code: 'JOB_RUNNING' }));
    expect(() => a.runner.runNow('untidy')).toThrow(expect.objectContaining({ code: 'JOB_UNKNOWN' }));
    expect(() => b.runner.runNow('tidy')).toThrow(expect.objectContaining({ code: 'JOBS_ELSEWHERE' }));
    bench.runs[0]!.succeed();
    await settled();
    expect(await bench.record()).toMatchObject({ nextDueMs, last: { startedAtMs, outcome: 'succeeded' } });
    await a.lead(undefined);
    expect(() => a.runner.runNow('tidy')).toThrow(expect.objectContaining({ code: 'JOBS_ELSEWHERE' }));
  });

  it('that fail report why, and are not due before the next scheduled time', async () => {
    const a = bench.gateway('a');
    await a.lead(1);
    bench.clock.advance(MINUTE_MS);
    await a.fire();
    bench.runs[0]!.fail(new LatticeError('STORE_UNREACHABLE', 'no store'));
    await settled();
    expect((await bench.record())?.last).toMatchObject({
      outcome: 'failed',
      detail: expect.stringContaining('no store'),
    });
    expect(a.counters).toMatchObject({ succeeded: 0, failed: 1 });
    await a.lead(2);
    expect(bench.runs).toHaveLength(1);
    bench.clock.advance(MINUTE_MS);
    await a.fire();
    expect(bench.runs).toHaveLength(2);
  });

  it('do not overlap themselves, neither under one leadership nor under two of one gateway', async () => {
    const a = bench.gateway('a');
    await a.lead(1);
    bench.clock.advance(MINUTE_MS);
    await a.fire();
    bench.clock.advance(MINUTE_MS);
    await a.fire();
    expect(bench.runs).toHaveLength(1);
    expect(a.counters.overlapped).toBe(1);

    await a.lead(undefined);
    await a.lead(2);
    expect(bench.runs[0]!.signal.aborted).toBe(true);
    expect(bench.runs).toHaveLength(1);
    bench.runs[0]!.fail(new Error('aborted'));
    await settled();
    expect(bench.runs).toHaveLength(2);
    expect(bench.runs[1]).toMatchObject({ fence: { token: 2 } });
    expect(a.counters).toMatchObject({ cutShort: 1, madeUp: 1, failed: 0 });
  });

  it('that were missed without a leader are caught up once', async () => {
    const [a, b, c] = ['a', 'b', 'c'].map((name) => bench.gateway(name));
    await a!.lead(1);
    await a!.lead(undefined);
    bench.clock.advance(3.5 * MINUTE_MS);
    await b!.lead(2);
    expect(bench.runs).toMatchObject([{ gateway: 'b' }]);
    expect(b!.counters.madeUp).toBe(1);
    bench.runs[0]!.succeed();
    await settled();
    await b!.lead(undefined);
    await c!.lead(3);
    expect(bench.runs).toHaveLength(1);
    expect(c!.counters.madeUp).toBe(0);
  });

  it('that a leader did not finish are rerun by the next', async () => {
    const [a, b] = [bench.gateway('a'), bench.gateway('b')];
    await a.lead(1);
    bench.clock.advance(MINUTE_MS);
    await a.fire();
    await a.lead(undefined);
    bench.runs[0]!.fail(new Error('aborted'));
    await b.lead(2);
    expect(bench.runs.map(({ gateway }) => gateway)).toEqual(['a', 'b']);
  });

  it('have missed nothing when they never ran, or ran by another schedule', async () => {
    const [a, b] = [bench.gateway('a'), bench.gateway('b', { schedule: 'another' })];
    bench.clock.advance(MINUTE_MS);
    await a.lead(1);
    await a.lead(undefined);
    bench.clock.advance(2 * MINUTE_MS);
    await b.lead(2);
    expect(bench.runs).toEqual([]);
    expect((await bench.record())?.schedule).toBe('another');
  });

  it('are not run twice for one time by a leader whose clock is behind', async () => {
    const behind = new VirtualClock(bench.clock.wallMs() - 2_000);
    const [a, b] = [bench.gateway('a'), bench.gateway('b', { clock: behind })];
    await a.lead(1);
    bench.clock.advance(MINUTE_MS);
    behind.advance(MINUTE_MS);
    await a.fire();
    bench.runs[0]!.succeed();
    await settled();
    await a.lead(undefined);
    await b.lead(2);
    behind.advance(2_000);
    await b.fire();
    expect(bench.runs).toHaveLength(1);
    behind.advance(MINUTE_MS);
    await b.fire();
    expect(bench.runs).toHaveLength(2);
  });

  it('go on under a leader whose clock is right, after one whose clock was a day ahead', async () => {
    const ahead = new VirtualClock(bench.clock.wallMs() + 24 * 60 * MINUTE_MS);
    const [a, b] = [bench.gateway('a', { clock: ahead }), bench.gateway('b')];
    await a.lead(1);
    await a.lead(undefined);
    await b.lead(2);
    bench.clock.advance(MINUTE_MS);
    await b.fire();
    expect(bench.runs).toMatchObject([{ gateway: 'b' }]);
  });

  it('are not started by an old leader unaware of the new one', async () => {
    const [a, b] = [bench.gateway('a'), bench.gateway('b')];
    await a.lead(1);
    await b.lead(2);
    bench.clock.advance(MINUTE_MS);
    await a.fire();
    expect(bench.runs).toEqual([]);
    expect(a.counters.fenced).toBe(1);
    expect((await bench.record())?.running).toBeUndefined();
    await b.fire();
    expect(bench.runs).toMatchObject([{ gateway: 'b' }]);
  });

  it("of an old leader that finishes late do not overwrite the new leader's record", async () => {
    const [a, b] = [bench.gateway('a'), bench.gateway('b')];
    await a.lead(1);
    bench.clock.advance(MINUTE_MS);
    await a.fire();
    await b.lead(2);
    bench.runs[1]!.succeed('by b');
    await settled();
    bench.runs[0]!.succeed('by a');
    await settled();
    expect((await bench.record())?.last).toMatchObject({ gateway: 'b', detail: 'by b' });
    expect(a.counters.fenced).toBe(1);
  });

  it('are taken over although the group was overloaded at first', async () => {
    const a = bench.gateway('a');
    vi.spyOn(bench.coordinator, 'transaction').mockRejectedValueOnce(new LatticeError('COORDINATION_REJECTED', 'full'));
    await a.lead(1);
    bench.clock.advance(MINUTE_MS);
    await settled();
    bench.clock.advance(MINUTE_MS);
    await a.fire();
    expect(bench.runs).toMatchObject([{ gateway: 'a' }]);
  });

  it('are taken over when the coordinator answers again', async () => {
    const a = bench.gateway('a');
    const goOn = bench.store.hang();
    await a.lead(1);
    // Advance past the timeout for claiming the job, to force a retry.
    for (let second = 0; second < 12; second++) {
      bench.clock.advance(1_000);
      await settled();
    }
    goOn();
    bench.clock.advance(5_000);
    await settled();
    bench.clock.advance(MINUTE_MS);
    await a.fire();
    expect(bench.runs).toHaveLength(1);
  });
});

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { describe, expect, it } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { onGridMs } from '../../../../core/base/time/system.ts';

const CHILD = new URL('machine-clock-child.ts', import.meta.url);
const ROUNDS = 20;
/** Readings of two threads are ordered by the message between them; the clocks agree to about a microsecond. */
const SLACK_MS = 0.02;

function hrtimeMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1_000 + nanoseconds / 1_000_000;
}

/** Asserts that each remote reading lies between two local ones. */
async function expectSameClock(ask: () => Promise<number>): Promise<void> {
  // Discard the first response, which includes the other side's startup time.
  await ask();
  for (let round = 0; round < ROUNDS; round++) {
    const beforeMs = systemClock.monotonicMs();
    const theirsMs = await ask();
    const afterMs = systemClock.monotonicMs();
    expect(theirsMs).toBeGreaterThan(beforeMs - SLACK_MS);
    expect(theirsMs).toBeLessThan(afterMs + SLACK_MS);
  }
}

describe("the machine's monotonic clock", () => {
  it('is process.hrtime in ms', () => {
    const errorsMs = Array.from({ length: 1_000 }, () => {
      const beforeMs = hrtimeMs();
      const readMs = systemClock.monotonicMs();
      const afterMs = hrtimeMs();
      return Math.max(beforeMs - readMs, readMs - afterMs, 0);
    });
    expect(Math.min(...errorsMs)).toBeLessThan(SLACK_MS);
    expect(errorsMs.filter((errorMs) => errorMs > SLACK_MS)).toEqual([]);
  });

  it('is the same in a worker thread', async () => {
    const worker = new Worker(CHILD);
    try {
      await expectSameClock(async () => {
        worker.postMessage('?');
        return (await once(worker, 'message'))[0];
      });
    } finally {
      await worker.terminate();
    }
  });

  it('is the same in another process', async () => {
    const child = fork(fileURLToPath(CHILD));
    try {
      await expectSameClock(async () => {
        child.send('?');
        return (await once(child, 'message'))[0];
      });
    } finally {
      child.kill('SIGKILL');
    }
  });
});

describe('a timer of the system', () => {
  it('may exceed the 24.8-day limit of Node.js', async () => {
    let hasFired = false;
    const timer = systemClock.setTimer(30 * 24 * 3_600_000, () => {
      hasFired = true;
    });
    await new Promise((resolve) => systemClock.setTimer(20, () => resolve(undefined)));
    timer.cancel();
    expect(hasFired).toBe(false);
  });
});

describe('coarse timers', () => {
  it('end on one grid, and a loop of them keeps its period', () => {
    const ends = (delayMs: number) =>
      [9_999, 10_240, 10_260, 10_749, 10_750].map((nowMs) => nowMs + onGridMs(delayMs, nowMs));
    expect(ends(500)).toEqual([10_500, 10_500, 11_000, 11_000, 11_500]);
    expect(ends(1_000)).toEqual([11_000, 11_000, 11_010, 11_499, 12_000]);
    let nowMs = 10_700;
    expect(Array.from({ length: 4 }, () => (nowMs += onGridMs(1_000, nowMs)))).toEqual([
      11_450, 12_200, 13_000, 14_000,
    ]);
  });

  it('share a timeout, and are cancelled one by one', async () => {
    const timeouts = (): number => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length;
    const before = timeouts();
    let calls = 0;
    const count = (): number => calls++;
    const timers = Array.from({ length: 20 }, () => systemClock.setTimer(500, count, 'coarse'));
    // Timers with the same rounded due time share one Node.js timeout. Allow a few, since the clock advances while the 20 are being set.
    expect(timeouts() - before).toBeLessThan(5);
    timers[0]?.cancel();
    await new Promise<void>((resolve) => systemClock.setTimer(500, resolve, 'coarse'));
    expect(calls).toBe(19);
  });

  it('keep a delay that the grid would distort', () => {
    expect([0, 100, 750].map((delayMs) => onGridMs(delayMs, 10_020))).toEqual([0, 100, 750]);
  });
});

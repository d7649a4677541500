import { afterAll, beforeAll } from 'vitest';
import { systemClock } from '../../core/base/time/index.ts';
import { TestClock } from './in-process/clock.ts';

const STEP_MS = 10;

/**
 * Runs the file's tests on a TestClock that advances whenever the process is idle, so awaiting a timeout or an election takes no
 * real time. Call it before any other hook. Nothing may wait for another process or thread, or for `setTimeout`.
 */
export function useFastClock(): void {
  beforeAll(() => void keepAdvancing(TestClock.install()));
  afterAll(() => TestClock.current?.uninstall());
}

/** Waits on the TestClock if one is installed, and otherwise in real time. */
export function elapse(durationMs: number): Promise<void> {
  return new Promise((resolve) => systemClock.setTimer(durationMs, resolve));
}

async function keepAdvancing(clock: TestClock): Promise<void> {
  while (TestClock.current === clock) await clock.advance(STEP_MS);
}

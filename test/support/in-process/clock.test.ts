import { readFile } from 'node:fs/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { delay, repeat, systemClock } from '../../../core/base/time/index.ts';
import { WebhookReceiver } from '../webhook.ts';
import { TestClock } from './clock.ts';

const DAY_MS = 86_400_000;
let clock: TestClock;
beforeEach(() => {
  clock = TestClock.install('2031-01-01');
});
afterEach(() => clock.uninstall());

it('pauses while files are read and requests are in flight', async () => {
  const server = await WebhookReceiver.start();
  await fetch(server.url);
  const tookMs = delay(systemClock, 1_000).then(async () => {
    const startMs = Date.now();
    await readFile(import.meta.filename);
    await fetch(server.url, { signal: AbortSignal.timeout(1) });
    return Date.now() - startMs;
  });
  await clock.advance(DAY_MS);
  expect(await tookMs.finally(() => server.stop())).toBe(0);
});

it('runs a loop at its own interval, or once in each step', async () => {
  let rounds = 0;
  repeat(systemClock, 1_000, () => void rounds++);
  await clock.advance(10_000);
  expect(rounds).toBe(10);
  await clock.advance(365 * DAY_MS, { stepMs: DAY_MS });
  expect(rounds).toBe(10 + 365);
  expect(new Date().toISOString()).toMatch(/^2032-01-01T00:00:1/);
});

it('gives the real time back, also under a spy that outlives it', async () => {
  const spy = vi.spyOn(systemClock, 'setTimer');
  clock.setWallMs(0);
  expect([Date.now(), systemClock.wallMs(), Date.parse(new Date().toJSON())]).toEqual([0, 0, 0]);
  clock.uninstall();
  spy.mockRestore();
  await delay(systemClock, 1);
  expect(Math.min(Date.now(), systemClock.wallMs(), Date.parse(new Date().toJSON()))).toBeGreaterThan(
    performance.timeOrigin,
  );
});

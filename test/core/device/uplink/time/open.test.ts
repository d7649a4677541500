import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished, vi } from 'vitest';
import { DEPS } from '../../../../../cli/clients/site.ts';
import { openShimTime } from '../../../../../core/device/uplink/time/open.ts';
import { encodeRecord } from '../../../../../core/device/uplink/time/record.ts';

it('counts only connected time towards the wait for time sync', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-time-'));
  vi.useFakeTimers();
  const clock = { ...DEPS.clock, monotonicMs: () => performance.now() };
  const readings = { read: async () => [], durablePosition: 0 };
  const time = await openShimTime(
    { device: 'pi', dataDir, time: { mode: 'mqtt', servers: [], waitMsMax: 10_000 } },
    { ...DEPS, clock, readings, osBootId: undefined, log: pino({ enabled: false }), account: {}, publish() {} },
  );
  onTestFinished(async () => {
    await time.stop();
    vi.useRealTimers();
    rmSync(dataDir, { recursive: true });
  });
  const record = String(encodeRecord({ level: 1 }, time.timestamps.given(clock.wallMs())));
  time.linkUp();
  vi.advanceTimersByTime(4_000);
  time.linkDown();
  vi.advanceTimersByTime(60_000);
  time.linkUp();
  vi.advanceTimersByTime(5_000);
  expect(time.timestamps.published(record)).toBeUndefined();
  vi.advanceTimersByTime(1_000);
  expect(time.timestamps.published(record)).toContain('"level":1');
});

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { ClockSite, type Member } from '../../../bench/clock/site.ts';
import { eventually } from '../../../support/eventually.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { boundsOfError, type ErrorBounds, tightest } from './bounds.ts';

const HOUR_MS = 3_600_000;
/** Debian's thread-safe libfaketime. The dynamic loader expands $LIB. */
const LIBRARY = '/usr/$LIB/faketime/libfaketimeMT.so.1';
/** Allowed offset between two processes on a busy machine. The clock benchmark has the targets for an idle one. */
const APART_MS_MAX = 1;
/** Limit on the offset once drift is compensated: under half the steady lead of a clock with 200 ppm of uncompensated drift. */
const CORRECTED_MS_MAX = 0.35;
const DRIFT_PPM = 200;
const DRIFT_PPM_OFF_MAX = 40;
const READINGS = 40;

describeWithPeers('clocks that really drift', ['faketime'], () => {
  let folder: string;
  let site: ClockSite;
  let honest: Member;
  let fast: Member;
  let ahead: Member;
  let wallFile: string;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'lattice-drift-'));
    wallFile = join(folder, 'wall');
    await writeFile(wallFile, '+1h');
    site = await ClockSite.start({
      folder,
      path: 'udp',
      members: [
        { name: 'honest' },
        // Both the wall clock and the monotonic clock run fast.
        { name: 'fast', wrapper: ['faketime', '-m', '-f', `+0 x${1 + DRIFT_PPM / 1e6}`] },
        // The wall clock follows the file, which is reread every second.
        {
          name: 'ahead',
          env: {
            LD_PRELOAD: LIBRARY,
            FAKETIME_TIMESTAMP_FILE: wallFile,
            FAKETIME_CACHE_DURATION: '1',
            FAKETIME_DONT_FAKE_MONOTONIC: '1',
          },
        },
      ],
    });
    honest = site.member('honest');
    fast = site.member('fast');
    ahead = site.member('ahead');
    site.lead('honest');
    await site.synchronised();
  });

  afterAll(async () => {
    await site?.stop();
    await rm(folder, { recursive: true, force: true, maxRetries: 5 });
  });

  it('agree within their stated uncertainty, and within 1 ms', async () => {
    for (const member of [fast, ahead]) {
      await eventually(async () => {
        const { leastMs, mostMs } = tightest(await errorsOf(member, honest));
        expect(mostMs).toBeLessThan(APART_MS_MAX);
        expect(leastMs).toBeGreaterThan(-APART_MS_MAX);
      });
    }
    await expectTruthWithin([fast, ahead], honest);
  });

  it('tolerate a one-hour wall clock step', async () => {
    const before = await ahead.read();
    expect(Math.abs(before.wallMs - Date.now() - HOUR_MS)).toBeLessThan(60_000);
    await writeFile(wallFile, '+2h');
    await eventually(async () => {
      const { wallMs } = await ahead.read();
      expect(wallMs - before.wallMs).toBeGreaterThan(HOUR_MS);
    });
    // Wait long enough for later rounds' corrections to arrive.
    await eventually(async () => {
      const { ms } = await honest.read();
      expect(ms - before.ms).toBeGreaterThan(3_000);
    });
    await expectTruthWithin([fast, ahead], honest);
    expectNoFaults();
  });

  it('estimate the drift rate, and compensate for it', async () => {
    // Retry until the drift rate has been estimated. Before that, each correction lags by one round's drift: 200 ppm of 4 s.
    await eventually(async () => {
      const [{ frequencyPpm: honestPpm }, { frequencyPpm: fastPpm }] = [await honest.read(), await fast.read()];
      expect(Math.abs(fastPpm - honestPpm + DRIFT_PPM)).toBeLessThan(DRIFT_PPM_OFF_MAX);
      const { leastMs, mostMs } = tightest(await errorsOf(fast, honest));
      expect((leastMs + mostMs) / 2).toBeLessThan(CORRECTED_MS_MAX);
      expect((leastMs + mostMs) / 2).toBeGreaterThan(-CORRECTED_MS_MAX);
    });
    expectNoFaults();
  });

  function expectNoFaults(): void {
    for (const { name, faults } of site.members) {
      expect({ name, ...faults }).toMatchObject({ name, backwards: 0, offRate: 0 });
    }
  }
});

/** Bounds on a member's lead over the honest member, which shares this process's monotonic clock. */
async function errorsOf(member: Member, honest: Member): Promise<ErrorBounds[]> {
  const all: ErrorBounds[] = [];
  for (let reading = 0; reading < READINGS; reading++) {
    const beforeMs = systemClock.monotonicMs();
    const shown = await member.read();
    const afterMs = systemClock.monotonicMs();
    const [before, after] = await honest.readAt([beforeMs, afterMs]);
    if (before === undefined || after === undefined) throw new Error(`${honest.name} did not answer.`);
    all.push(boundsOfError(shown, before, after));
  }
  return all;
}

/** Asserts that each member's stated uncertainty covers its true error. */
async function expectTruthWithin(members: readonly Member[], honest: Member): Promise<void> {
  for (const member of members) {
    for (const { leastMs, mostMs, statedMs } of await errorsOf(member, honest)) {
      expect(statedMs).toBeLessThan(50);
      expect(leastMs).toBeLessThanOrEqual(statedMs);
      expect(mostMs).toBeGreaterThanOrEqual(-statedMs);
    }
  }
}

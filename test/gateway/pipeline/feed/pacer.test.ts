import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { FetchPacer } from '../../../../gateway/pipeline/feed/pacer.ts';

it.each([
  { perS: 25, bytes: 100, roundsPerS: 2 },
  { perS: 1_000, bytes: 100, roundsPerS: 2 },
  { perS: 10_000, bytes: 100, roundsPerS: 8 },
  { perS: 100, bytes: 9_000, roundsPerS: 4 },
  { perS: 200_000, bytes: 100, roundsPerS: 32 },
])('fetches $roundsPerS times a second at $perS messages of $bytes bytes', ({ perS, bytes, roundsPerS }) => {
  const clock = new VirtualClock();
  const pacer = new FetchPacer(clock, 500);
  let pauseMs = 500;
  for (let round = 0; round < 5; round++) {
    clock.advance(pauseMs);
    const length = (perS * pauseMs) / 1_000;
    pacer.note({ length, bytes: Buffer.alloc(length * bytes) });
    pauseMs = pacer.pauseMs();
  }
  expect(1_000 / pauseMs).toBe(roundsPerS);
});

it.each([
  { length: 0, waitedMs: 5_000, pauses: false },
  { length: 1, waitedMs: 1_000, pauses: false },
  { length: 1, waitedMs: 100, pauses: true },
  { length: 50, waitedMs: 1_000, pauses: true },
])('pauses after waiting $waitedMs ms for $length messages: $pauses', ({ length, waitedMs, pauses }) => {
  const pacer = new FetchPacer(new VirtualClock(), 500);
  pacer.note({ length, bytes: Buffer.alloc(length) });
  expect(pacer.pauseMs(waitedMs) > 0).toBe(pauses);
});

import { pino } from 'pino';
import { expect, it, vi } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { Reporter } from '../../../../gateway/pipeline/shards/reporter.ts';

it('reports a light load once, and a heavy one every time', async () => {
  const clock = new VirtualClock();
  const put = vi.fn();
  const lags = [1, 2, 3, 900, 901, 4, 5];
  const load = () => ({ readingsPerS: 1, bufferBytes: 0, bufferBytesMax: 1, loopLagMs: lags.shift() ?? 0 });
  const log = pino({ level: 'silent' });
  new Reporter({ gateway: 'g1', group: { put }, load, clock, random: seededRandom('a'), log }).start();
  while (lags.length > 0) {
    clock.advance(15_000);
    await new Promise(setImmediate);
  }
  expect(put.mock.calls.map(([, text]) => JSON.parse(text).load.loopLagMs)).toEqual([1, 900, 901, 4]);
});

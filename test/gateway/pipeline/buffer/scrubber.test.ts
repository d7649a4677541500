import { mkdtemp, open, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { type LogGap, openLog } from '../../../../core/base/wal/index.ts';
import { Scrubber } from '../../../../gateway/pipeline/buffer/index.ts';

it('reports damage in unread data once, and continues past it', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'lattice-scrub-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const clock = new VirtualClock();
  const log = await openLog({ directory, segmentBytes: 4_000 }, { clock });
  await Promise.all(Array.from({ length: 200 }, (_, index) => log.append(Buffer.alloc(100, index))));
  const damages: LogGap[] = [];
  const onError = (error: unknown): never => {
    throw error;
  };
  const scrubber = new Scrubber({ log, clock, bytesPerSecond: 1_000, onDamage: (gap) => damages.push(gap), onError });
  const read = async (rounds: number): Promise<void> => {
    for (let steps = 0; scrubber.rounds < rounds && steps < 1_000; steps++) await scrubber.step();
  };
  await read(1);
  expect([scrubber.rounds, damages]).toEqual([1, []]);

  const segments = (await readdir(directory)).filter((name) => name.endsWith('.log')).sort();
  const file = await open(join(directory, segments[1] as string), 'r+');
  // Corrupt the payload of the third frame.
  await file.write(Buffer.from('damage'), 0, 6, 32 + 2 * 120 + 50);
  await file.close();
  const damaged = Number((segments[1] as string).slice(0, 20)) + 2;

  await scrubber.step();
  expect([scrubber.rounds, damages], 'a round an hour').toEqual([1, []]);
  clock.advance(3_600_000);
  await read(2);
  clock.advance(3_600_000);
  await read(3);
  expect(scrubber.rounds).toBe(3);
  expect(damages).toEqual([{ fromPosition: damaged, toPosition: damaged, cause: 'damaged' }]);
  await log.close();
});

import { expect, it, onTestFinished } from 'vitest';
import type { Point } from '../../../../../core/protocol/index.ts';
import { CopyQueue } from '../../../../../gateway/features/hub/readings/copy-queue.ts';
import { scratchFolder } from '../../../../core/base/wal/support.ts';
import { FLUSH_MS, ModelStore } from './support.ts';

const PATIENT = { timeout: 60_000 };
const POINTS: Point[] = [
  { measurement: 'reading', tags: { device: 'pump', site: 'shop' }, fields: { a: 1.5, seq: 3n }, timeNs: 10n ** 18n },
];
const copyOf = (name: string, isVolatile = false) => Object.assign(new ModelStore(isVolatile), { name });

it("keeps an offline output's readings across a restart and a change of address, and serves the others", async () => {
  const [down, up, moved] = [Object.assign(copyOf('down'), { isDown: true }), copyOf('up'), copyOf('moved')];
  const options = { directory: await scratchFolder(), freeBytesMin: 0, clock: up.clock };
  let queue = await CopyQueue.open([down, up], options);
  onTestFinished(() => queue.close());
  await queue.append('shop', POINTS);
  await expect.poll(() => [up.points, queue.findings().length], PATIENT).toEqual([POINTS, 1]);
  await expect(queue.drained()).rejects.toThrow('wait for down');
  await queue.close();
  queue = await CopyQueue.open([up, moved], options);
  await expect.poll(() => moved.points, PATIENT).toEqual(POINTS);
  await queue.drained();
  expect([up.points, queue.findings()]).toEqual([POINTS, []]);
});

it('repeats a write that an output lost from memory', async () => {
  const copy = copyOf('victoria', true);
  const queue = await CopyQueue.open([copy], { directory: await scratchFolder(), freeBytesMin: 0, clock: copy.clock });
  onTestFinished(() => queue.close());
  await queue.append('shop', POINTS);
  await expect.poll(() => copy.points, PATIENT).toEqual(POINTS);
  copy.restart();
  expect(copy.points).toEqual([]);
  const later = (): Point[] => {
    copy.clock.advance(FLUSH_MS);
    return copy.points;
  };
  await expect.poll(later, PATIENT).toEqual(POINTS);
});

import { describe, expect, it } from 'vitest';
import { systemClock, VirtualClock } from '../../../../core/base/time/index.ts';
import { openLog } from '../../../../core/base/wal/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { PowerCutFs, SEGMENT_PATH } from '../../../support/power-cut-fs.ts';
import { payloadOf } from './support.ts';

describe('group commit', () => {
  it('shares syncs among appends, and acknowledges none before its sync', async () => {
    const fs = new PowerCutFs();
    const groups: number[] = [];
    const log = await openLog(
      { directory: '/log', onGroup: (group) => groups.push(group.records) },
      { clock: systemClock, fs },
    );
    await log.append(payloadOf(0));
    const syncsBefore = fs.syncs;

    const { promise, resolve: openGate } = Promise.withResolvers<void>();
    fs.gate = promise;
    const settled: number[] = [];
    const append = (index: number) => log.append(payloadOf(index)).then((position) => settled.push(position));
    const first = append(1);
    await eventually(() => expect(fs.journal.at(-1)?.kind).toBe('write'));
    const others = Array.from({ length: 500 }, (_, index) => append(2 + index));
    await new Promise((resolve) => setImmediate(resolve));
    expect(settled).toEqual([]);
    expect(log.durablePosition).toBe(1);
    expect(log.nextPosition).toBe(502);
    expect(await log.read(1, 1000)).toEqual([]);

    openGate();
    await Promise.all([first, ...others]);
    expect(settled).toEqual(Array.from({ length: 501 }, (_, index) => 1 + index));
    expect(fs.syncs - syncsBefore).toBe(2);
    expect(groups).toEqual([1, 1, 500]);
    await log.close();
  });

  it.each([
    { who: 'the file grows ahead', groupDelayMs: 0, grown: [65_536, 131_072] },
    { who: 'a card is spared, the file has whole pages', groupDelayMs: 1, grown: [4_096, 8_192] },
  ])('leaves the length of the file as it is for small groups: $who', async ({ groupDelayMs, grown }) => {
    const fs = new PowerCutFs();
    const log = await openLog({ directory: '/log', groupDelayMs }, { clock: systemClock, fs });
    const lengths: number[] = [];
    for (let index = 0; index < 50; index++) {
      await log.append(payloadOf(index, (grown[0] as number) / 40));
      lengths.push(fs.contentOf(fs.pathsLike(SEGMENT_PATH)[0] as string).length);
    }
    expect([...new Set(lengths)]).toEqual(grown);
    await log.close();
  });

  it('waits groupDelayMs for more appends', async () => {
    const fs = new PowerCutFs();
    const clock = new VirtualClock();
    const log = await openLog({ directory: '/log', groupDelayMs: 20 }, { clock, fs });
    const syncsBefore = fs.syncs;
    const first = log.append(payloadOf(0));
    await eventually(() => expect(clock.nextDueMs()).toBe(20));
    clock.advance(19);
    const second = log.append(payloadOf(1));
    await new Promise((resolve) => setImmediate(resolve));
    expect(fs.syncs - syncsBefore).toBe(0);
    clock.advance(1);
    expect(await Promise.all([first, second])).toEqual([0, 1]);
    expect(log.counters.groups).toBe(1);
    await log.close();
  });

  it('counts appends beyond the pending limit, and refuses them at four times the limit', async () => {
    const fs = new PowerCutFs();
    const log = await openLog({ directory: '/log', pendingBytesMax: 1000 }, { clock: systemClock, fs });
    const results = await Promise.allSettled(
      Array.from({ length: 100 }, (_, index) => log.append(payloadOf(index, 80))),
    );
    const taken = results.filter((result) => result.status === 'fulfilled').length;
    expect(taken).toBe(40);
    expect(results[40]).toMatchObject({ reason: { code: 'LOG_FULL' } });
    expect(log.counters).toMatchObject({ appendsSaturated: 30, appendsRefused: 60 });
    expect(log.pendingBytes).toBe(0);
    expect(await log.append(payloadOf(40))).toBe(40);
    await log.close();
  });
});

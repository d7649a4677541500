import { pino } from 'pino';
import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { openLog } from '../../../../core/base/wal/index.ts';
import { DedupIndex } from '../../../../gateway/pipeline/accounting/index.ts';
import { RecordBuffer } from '../../../../gateway/pipeline/buffer/index.ts';
import { loadProgress } from '../../../../gateway/pipeline/checkpoint/file.ts';
import { type GatewayProgress, ProgressSaver } from '../../../../gateway/pipeline/checkpoint/index.ts';
import { scratchFolder } from '../../../core/base/wal/support.ts';

function progressOf(takenPosition: number, ledger: GatewayProgress['ledger']): GatewayProgress {
  return {
    version: 3,
    takenPosition,
    ledger,
    replication: { storesNeeded: 1, settled: { floor: 0, ranges: [] }, targets: {} },
    written: { stored: 0, rejected: 0 },
    touched: [],
    unnumbered: { taken: 0, stored: 0, rejected: 0, buffered: 0, dropped: 0 },
  };
}

it('throttles slow periodic saves, but not explicit ones', async () => {
  const directory = await scratchFolder();
  const clock = new VirtualClock(0);
  const buffer = await openLog({ directory: `${directory}/buffer` }, { clock });
  let takenPosition = 0;
  let saves = 0;
  const current = (): GatewayProgress => {
    saves++;
    clock.advance(100);
    return progressOf(++takenPosition, new DedupIndex().snapshot());
  };
  const saver = new ProgressSaver({
    path: `${directory}/progress.json`,
    buffer: new RecordBuffer({ log: buffer, clock }),
    current,
    clock,
    log: pino({ level: 'silent' }),
  });
  await saver.saveThrottled();
  clock.advance(4_000);
  await saver.saveThrottled();
  expect(saves).toBe(1);
  await saver.save();
  expect(saves).toBe(2);
  clock.advance(5_000);
  await saver.saveThrottled();
  expect(saves).toBe(3);
  await buffer.close();
});

it('saves many devices in slices, as they were when the checkpoint began', async () => {
  const directory = await scratchFolder();
  const [clock, index, path] = [new VirtualClock(0), new DedupIndex(), `${directory}/progress.json`];
  const log = await openLog({ directory: `${directory}/buffer` }, { clock });
  const key = (nth: number, seq: number) => ({ site: 'home', device: `d${nth}`, boot: 'b', seq });
  for (let nth = 0; nth < 1_200; nth++) index.take(key(nth, 2));
  index.settle(key(1_196, 2), 'stored');
  const before = index.snapshot();
  let serialized = 0;
  const saving = new ProgressSaver({
    path,
    buffer: new RecordBuffer({ log, clock }),
    current: () => progressOf(0, index.snapshot({ hasDevices: false })),
    *devices() {
      for (const json of index.serializeDevices()) if (++serialized) yield json;
    },
    clock,
    log: pino({ level: 'silent' }),
  }).save();
  await new Promise(setImmediate);
  expect(serialized).toBe(500);
  for (const nth of [0, 1_199, 5_000]) index.take(key(nth, 3));
  index.settle(key(1_198, 2), 'stored');
  index.drop(key(1_197, 2));
  index.noteDrained();
  index.writeOff();
  await saving;
  expect((await loadProgress(path))?.ledger).toEqual(before);
  await log.close();
});

import { pino } from 'pino';
import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/time/index.ts';
import { openLog } from '../../../../core/wal/index.ts';
import { DedupIndex } from '../../../../gateway/pipeline/accounting/index.ts';
import { RecordBuffer } from '../../../../gateway/pipeline/buffer/index.ts';
import { type GatewayProgress, ProgressSaver } from '../../../../gateway/pipeline/checkpoint/index.ts';
import { scratchFolder } from '../../../core/wal/support.ts';

it('throttles slow periodic saves, but not explicit ones', async () => {
  const directory = await scratchFolder();
  const clock = new VirtualClock(0);
  const buffer = await openLog({ directory: `${directory}/buffer` }, { clock });
  let takenPosition = 0;
  let saves = 0;
  const current = (): GatewayProgress => {
    saves++;
    clock.advance(100);
    return {
      version: 3,
      takenPosition: ++takenPosition,
      ledger: new DedupIndex().snapshot(),
      replication: { storesNeeded: 1, settled: { floor: 0, ranges: [] }, targets: {} },
      written: { stored: 0, rejected: 0 },
      touched: [],
      unnumbered: { taken: 0, stored: 0, rejected: 0, buffered: 0, dropped: 0 },
    };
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

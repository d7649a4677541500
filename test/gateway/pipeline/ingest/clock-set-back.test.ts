import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { DeviceRegistry } from '../../../../gateway/devices/registry/index.ts';
import { DedupIndex, Tally } from '../../../../gateway/pipeline/accounting/index.ts';
import { RecordBuffer } from '../../../../gateway/pipeline/buffer/index.ts';
import { Intake } from '../../../../gateway/pipeline/ingest/index.ts';
import { SeriesTable } from '../../../../gateway/series/index.ts';
import { MemoryLog } from '../../../support/memory-log.ts';

const NOW_MS = 1_800_000_000_000;

it('shows the newest values of a device also when the clock was ahead and has been set back', async () => {
  const clock = new VirtualClock(NOW_MS + 3_600_000);
  const table = new SeriesTable();
  const registry = new DeviceRegistry(table);
  const unnumbered = { taken: 0, stored: 0, rejected: 0, buffered: 0, dropped: 0 };
  const tally = new Tally({ written: { stored: 0, rejected: 0 }, unnumbered });
  const intake = new Intake(
    {
      clock,
      buffer: new RecordBuffer({ log: new MemoryLog(), clock }),
      dedupIndex: new DedupIndex(),
      tally,
      table,
      registry,
      onRefused: () => {},
    },
    0,
  );
  const take = (seq: number, temperature: number, keptMs?: number): Promise<void> =>
    intake.take('mesh/v1/home/d1/state', Buffer.from(JSON.stringify({ boot: 'b', seq, temperature })), keptMs);
  await take(1, 20);
  clock.setWallMs(NOW_MS);
  await take(3, 22);
  expect(registry.get('home', 'd1')).toMatchObject({ metrics: { temperature: 22 }, lastSeenMs: NOW_MS });
  // A reading taken over from a standby's copy is older still, and must not replace the latest value either.
  await take(2, 21, NOW_MS - 5_000);
  expect(registry.get('home', 'd1')).toMatchObject({ metrics: { temperature: 22 }, lastSeenMs: NOW_MS });
});

import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { DedupIndex, Tally } from '../../../../gateway/pipeline/accounting/index.ts';
import { RecordBuffer } from '../../../../gateway/pipeline/buffer/index.ts';
import { Appender } from '../../../../gateway/pipeline/ingest/appender.ts';
import { FLAGS } from '../../../../gateway/series/index.ts';
import { MemoryLog } from '../../../support/memory-log.ts';
import { batchOf } from '../../series/batch-of.ts';

it.each([
  { seqs: [undefined, 1, undefined], syncs: 1 },
  { seqs: [undefined], syncs: 0 },
])('syncs a small batch promptly only if it has a numbered reading: $seqs', async ({ seqs, syncs }) => {
  const clock = new VirtualClock();
  const buffer = new RecordBuffer({ log: new MemoryLog(), clock, syncMs: 5_000, busy: { bytes: 1e6, syncMs: 50 } });
  const sync = vi.spyOn(buffer, 'sync');
  const unnumbered = { taken: 0, stored: 0, rejected: 0, buffered: 0, dropped: 0 };
  const tally = new Tally({ written: { stored: 0, rejected: 0 }, unnumbered });
  const appender = new Appender({ clock, buffer, dedupIndex: new DedupIndex(), tally }, 0);
  const reading = { site: 'home', device: 'd', boot: 'b', timeQuality: 'sync', metrics: { level: 1 } } as const;
  const batch = batchOf(seqs.map((seq, tsMs) => ({ ...reading, seq, tsMs })));
  batch.flags.set(seqs.map((seq) => (seq === undefined ? FLAGS.plain : 0)));
  await appender.append({ batch, records: [] }, new AbortController().signal);
  expect(sync).not.toHaveBeenCalled();
  clock.advance(50);
  expect(sync).toHaveBeenCalledTimes(syncs);
  await appender.append({ batch, records: [] }, new AbortController().signal);
  await appender.syncNumbered();
  expect(buffer.log.durablePosition).toBe(syncs * buffer.end);
  sync.mockClear();
  await appender.syncNumbered();
  expect(sync).not.toHaveBeenCalled();
});

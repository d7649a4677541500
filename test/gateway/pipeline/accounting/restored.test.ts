import { expect, it } from 'vitest';
import { DedupIndex, type Restored, UNKNOWN_BOOT } from '../../../../gateway/pipeline/accounting/index.ts';

const key = { site: 'home', device: 'old', boot: 'a' };

/** A restored index in which each device has the sequence numbers 1 to 100. */
function restored(devices: string[], boot: string, timing?: Restored): DedupIndex {
  const index = new DedupIndex();
  for (const device of devices) index.bootOf({ ...key, device, boot })?.noteRestored([[1, 100]], timing);
  return DedupIndex.restore(JSON.parse(JSON.stringify(index.snapshot())));
}

it.for([
  ['a backlog', 101, 101, 0],
  ['a long outage', 501, 501, 400],
  ['a retry', 100, 100, 0],
  ['a new boot that has reached the next number', 101, 201, 100],
  ['a new boot that has passed it', 150, 250, 149],
] as const)('counts the loss of an unknown boot after %s', ([, seq, tsMs, missing]) => {
  const index = restored(['old'], UNKNOWN_BOOT, { newestMs: 100, stepMs: 1 });
  index.take({ ...key, seq, tsMs });
  expect(index.totals().missing).toBe(missing);
});

it.for([
  { devices: ['new'], timing: { newestMs: 100 }, seq: 103, missing: 2 },
  { devices: ['new'], timing: { newestMs: 100 }, seq: 50, missing: 49 },
  { devices: ['new', 'other'], timing: { newestMs: 100 }, seq: 103, missing: 102 },
  { devices: ['new'], timing: {}, seq: 103, missing: 102 },
])(
  "takes another name's boot only if it is external, unique and continued: %j",
  ({ devices, timing, seq, missing }) => {
    const index = restored(devices, 'a', timing);
    index.take({ ...key, seq, tsMs: 200 });
    expect(index.totals().missing).toBe(missing);
  },
);

it.for([
  ['has restarted', 'new', 'b', 102],
  ['was renamed again after the backup', 'newer', 'a', 2],
] as const)('counts the loss of a renamed device that %s', ([, stored, boot, missing]) => {
  const index = restored([stored], boot, { newestMs: 100 });
  index.adoptRestored({ ...key, seq: 103 }, 'new');
  index.noteRenamed({ ...key, seq: 103 });
  expect(index.totals().missing).toBe(missing);
});

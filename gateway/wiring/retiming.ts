import { join } from 'node:path';
import { repairSide } from '../outputs/index.ts';
import type { RecordBuffer } from '../pipeline/buffer/index.ts';
import { NO_EDITS } from '../pipeline/edit-filter.ts';
import { ProvisionalLog, Retimer, type RetimeTarget } from '../pipeline/retime/index.ts';
import type { Checkpoints } from './checkpoints.ts';
import type { Delivery } from './delivery.ts';
import type { Outputs } from './outputs.ts';
import type { ReadingsOptions } from './readings-options.ts';

const PROVISIONAL_BYTES_MAX = 128 * 1_024 * 1_024;

export function createRetimer(
  options: ReadingsOptions,
  parts: { buffer: RecordBuffer; outputs: Outputs; delivery: Delivery; checkpoints: Checkpoints },
): Retimer {
  const { config, deps, meshClock, recovered, stores, letters, devices } = options;
  const { buffer, outputs, delivery, checkpoints } = parts;
  const { clock, log } = deps;
  // A client for deleting points from each store, in the order of `stores`; undefined for a store that cannot delete.
  const deleters = [
    ...(config.store.group?.members.map(({ name, url }) => repairSide({ ...config.store, url }, deps, name)) ?? [
      repairSide(config.store, deps),
    ]),
    ...config.copies.map((copy) => repairSide(copy, deps)),
  ];
  const targets = stores.map(
    (store, at): RetimeTarget => ({
      store,
      deleter: deleters[at],
      isOwner: (reading) => outputs.owners?.of({ type: 'reading', reading }).includes(at) ?? true,
    }),
  );
  const bytesMax = Math.min(PROVISIONAL_BYTES_MAX, config.buffer.bytesMax / 4);
  const retimer = new Retimer({
    gateway: config.id,
    provisional: new ProvisionalLog({ directory: join(config.dataDir, 'provisional'), clock, bytesMax }),
    targets,
    edits: devices.filter ?? NO_EDITS,
    clock: meshClock,
    log,
    buffer,
    lacking: (below) => outputs.replicator.lacking(below),
    letters,
    replayLetters: (ids, amend) => delivery.replayLetters(ids, amend),
    delivery: recovered.delivery,
    save: () => checkpoints.save({ isForced: true }),
    onTouched: (atMs) => recovered.touched.note(atMs),
    onRetimed([fromMs, toMs], offsetMs) {
      try {
        devices.edits?.noteRetiming(config.id, { offsetMs, fromMs, toMs });
      } catch (error) {
        log.warn({ err: error }, 'failed to record a clock correction');
      }
    },
  });
  if (devices.edits) devices.edits.eraTimes = (atMs) => retimer.eraTimes(atMs);
  return retimer;
}

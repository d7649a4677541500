import { join } from 'node:path';
import { repairSide } from '../outputs/index.ts';
import type { Owners } from '../pipeline/replication/index.ts';
import { ProvisionalLog, Retimer, type RetimerOptions, type RetimeTarget } from '../pipeline/retime/index.ts';
import type { ReadingsOptions } from './readings.ts';

export interface RetimingOptions
  extends Omit<ReadingsOptions, 'buffer'>,
    Pick<RetimerOptions, 'buffer' | 'lacking' | 'replayLetters' | 'save'> {
  owners: Owners | undefined;
}

const PROVISIONAL_BYTES_MAX = 128 * 1_024 * 1_024;

export function createRetimer(options: RetimingOptions): Retimer {
  const { config, deps, meshClock, buffer, recovered, stores, letters, owners, lacking, replayLetters, save } = options;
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
      isOwner: (reading) => owners?.of({ type: 'reading', reading }).includes(at) ?? true,
    }),
  );
  const bytesMax = Math.min(PROVISIONAL_BYTES_MAX, config.buffer.bytesMax / 4);
  return new Retimer({
    gateway: config.id,
    provisional: new ProvisionalLog({ directory: join(config.dataDir, 'provisional'), clock, bytesMax }),
    targets,
    clock: meshClock,
    log,
    buffer,
    lacking,
    letters,
    replayLetters,
    delivery: recovered.delivery,
    save,
    onTouched: (atMs) => recovered.touched.note(atMs),
  });
}

import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { type Placement, partOf } from '../../outputs/index.ts';
import { Column, DeviceRow } from '../../series/index.ts';
import { type BufferRecord, recordPlace } from '../buffer/index.ts';

/** Maps a record to the indexes of the stores that must hold it. */
export interface Owners {
  /** The replication factor. */
  readonly copies: number;
  of(record: BufferRecord): readonly number[];
  ofDevice(row: DeviceRow): readonly number[];
}

const PARTS = new Column<DeviceRow, number>(DeviceRow);

export function everyStore(stores: number): Owners {
  const all = Array.from({ length: stores }, (_, at) => at);
  return { copies: stores, of: () => all, ofDevice: () => all };
}

/** The first `members` stores form a sharded group; the others hold everything. */
export function placedOwners(placement: Placement, members: number, stores: number): Owners {
  const whole = Array.from({ length: stores - members }, (_, at) => members + at);
  const all = Array.from({ length: stores }, (_, at) => at);
  const ownersOf = new Map<number, readonly number[]>();
  const ofPart = (part: number): readonly number[] => {
    let owners = ownersOf.get(part);
    if (owners === undefined) {
      owners = [...placement.ownersOf(part), ...whole];
      ownersOf.set(part, owners);
    }
    return owners;
  };
  return {
    copies: placement.copies + whole.length,
    of(record) {
      // An unreadable record is not written anywhere. It belongs to all stores, so that each has to skip past it.
      if (record.type === 'unreadable') return all;
      const { measurement, device } = recordPlace(record);
      return ofPart(partOf(measurement, device));
    },
    ofDevice: (row) => ofPart(PARTS.get(row) ?? PARTS.set(row, partOf(MEASUREMENTS.reading, row.device))),
  };
}

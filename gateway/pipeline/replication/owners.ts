import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { type Placement, partOf } from '../../outputs/index.ts';
import { Column, DeviceRow } from '../../series/index.ts';
import { type BufferRecord, recordPlace } from '../buffer/index.ts';

/** Which of the stores that a gateway copies to have a record, by their places in its list. */
export interface Owners {
  /** How many stores have each record. */
  readonly copies: number;
  of(record: BufferRecord): readonly number[];
  /** As `of`, for the device's readings. */
  ofDevice(row: DeviceRow): readonly number[];
}

const PARTS = new Column<DeviceRow, number>(DeviceRow);

/** Every store has every record. */
export function everyStore(stores: number): Owners {
  const all = Array.from({ length: stores }, (_, at) => at);
  return { copies: stores, of: () => all, ofDevice: () => all };
}

/** The first stores are a group, each of which has a part; those behind them have everything. */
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
      // What cannot be read is written nowhere, and counts once it was passed everywhere.
      if (record.type === 'unreadable') return all;
      const { measurement, device } = recordPlace(record);
      return ofPart(partOf(measurement, device));
    },
    ofDevice: (row) => ofPart(PARTS.get(row) ?? PARTS.set(row, partOf(MEASUREMENTS.reading, row.device))),
  };
}

import { deviceKey } from '../../core/protocol/index.ts';
import { DeviceRow } from './rows.ts';

/** A row for each device, and below it one for each of its fields. Rows are local to a gateway and are never saved. */
export class SeriesTable {
  readonly #devices = new Map<string, DeviceRow>();

  get size(): number {
    return this.#devices.size;
  }

  rows(): IterableIterator<DeviceRow> {
    return this.#devices.values();
  }

  get(site: string, device: string): DeviceRow | undefined {
    return this.#devices.get(deviceKey(site, device));
  }

  /** Adds the row if it is new. */
  rowOf(site: string, device: string): DeviceRow {
    const known = this.get(site, device);
    if (known !== undefined) return known;
    const row = new DeviceRow(site, device);
    this.#devices.set(row.key, row);
    return row;
  }

  /** Batches that refer to the row stay valid. Caches of rows check `isDeleted`. */
  delete(row: DeviceRow): void {
    if (row.isDeleted) return;
    row.isDeleted = true;
    this.#devices.delete(row.key);
  }
}

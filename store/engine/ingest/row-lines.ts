import { ROW_HEAD, type RowField } from '../../../core/store-client/index.ts';
import type { BodyRows, RowLayout } from '../body-rows.ts';
import type { MeasurementRecord } from '../catalogue/index.ts';
import { ERA_S } from '../era.ts';
import type { QuickContext } from './quick-line.ts';

const MS_PER_S = 1_000;
const NS_PER_MS = 1_000_000;
const ERA_MS = ERA_S * MS_PER_S;

/** Fast path for pre-parsed rows of known series and fields. Everything else goes to the parser. */
export class RowLines {
  readonly #bytes: Buffer;
  readonly #rows: BodyRows;
  readonly #context: QuickContext;
  #line = 0;

  constructor(bytes: Buffer, rows: BodyRows, context: QuickContext) {
    this.#bytes = bytes;
    this.#rows = rows;
    this.#context = context;
  }

  /** Stores the line at `start` and returns the next line's offset, or -1 if it needs the parser. */
  take(start: number): number {
    const { shapes, starts, rowAt, numbers, strings } = this.#rows;
    const { policy, oldestS, latestS, tableOf } = this.#context;
    while ((starts[this.#line] as number) < start) this.#line++;
    const shape = shapes[this.#line];
    if (shape === undefined || starts[this.#line] !== start) return -1;
    let series = policy.keys.owners[shape.keyAt];
    if (series?.key !== shape.key) {
      const keyAt = policy.keys.find(this.#bytes, start, -1);
      series = policy.keys.owners[keyAt];
      if (series?.key !== shape.key) return -1;
      shape.keyAt = keyAt;
      // Sharing the string makes the next comparison a pointer check.
      shape.key = series.key;
    }
    const { measurement } = series;
    const { layout } = shape;
    if (layout.measurement !== measurement.id && !place(layout, measurement)) return -1;
    const at = rowAt[this.#line] as number;
    const ms = numbers[at + 1] as number;
    const seconds = Math.floor(ms / MS_PER_S);
    if (seconds <= oldestS || seconds >= latestS) return -1;
    const era = Math.floor(ms / ERA_MS);
    const table = measurement.table?.era === era ? measurement.table : tableOf(measurement, era);
    series.version++;
    const row = table.append(series.id, (ms - era * ERA_MS) * NS_PER_MS + (numbers[at + 2] as number));
    const { fields, places } = layout;
    for (let index = 0; index < places.length; index++) {
      const id = places[index] as number;
      const column = table.columns[id] ?? table.column(id, (fields[index] as RowField)[1]);
      const value = numbers[at + ROW_HEAD + index] as number;
      // `+ 0` turns -0 into 0, as writing line protocol does.
      column.values[row] = column.texts === undefined ? value + 0 : column.placeOf(strings[value] as string);
    }
    return starts[this.#line + 1] as number;
  }
}

function place(layout: RowLayout, { id, fields }: MeasurementRecord): boolean {
  if (!layout.fields.every(([name, type]) => fields.get(name)?.type === type)) return false;
  layout.measurement = id;
  layout.places = layout.fields.map(([name]) => fields.get(name)?.id as number);
  return true;
}

import { ROW_HEAD, type RowField } from '../../../core/clients/store-client/index.ts';
import { canonicalKey } from '../../../core/inputs/line-protocol/index.ts';
import type { BodyRows, RowLayout, RowShape } from '../body-rows.ts';
import { type Catalogue, type MeasurementRecord, noteWrite } from '../catalogue/index.ts';
import { ERA_S } from '../era.ts';
import type { QuickContext } from './quick-line.ts';
import type { SeriesAdmission } from './series-admission.ts';

type RowContext = QuickContext & { catalogue: Catalogue; admission: Pick<SeriesAdmission, 'refuse'> };

const PLAIN_KEY = /^[\w.,=-]{1,1024}$/;
const MS_PER_S = 1_000;
const NS_PER_MS = 1_000_000;
const ERA_MS = ERA_S * MS_PER_S;

/** Fast path for pre-parsed rows of known fields. Everything else goes to the parser. */
export class RowLines {
  readonly #bytes: Buffer;
  readonly #rows: BodyRows;
  readonly #context: RowContext;
  #line = 0;

  constructor(bytes: Buffer, rows: BodyRows, context: RowContext) {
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
    const at = rowAt[this.#line] as number;
    const ms = numbers[at + 1] as number;
    const seconds = Math.floor(ms / MS_PER_S);
    if (seconds <= oldestS || seconds >= latestS) return -1;
    let series = policy.keys.owners[shape.keyAt];
    if (series?.key !== shape.key) {
      let keyAt = policy.keys.find(this.#bytes, start, -1);
      if (keyAt < 0) keyAt = this.#addSeries(shape, start);
      series = policy.keys.owners[keyAt];
      if (series?.key !== shape.key) return -1;
      shape.keyAt = keyAt;
      // Sharing the string makes the next comparison a pointer check.
      shape.key = series.key;
    }
    const { measurement } = series;
    const { layout } = shape;
    if (layout.measurement !== measurement.id && !place(layout, measurement)) return -1;
    const era = Math.floor(ms / ERA_MS);
    const table = measurement.table?.era === era ? measurement.table : tableOf(measurement, era);
    const offsetNs = (ms - era * ERA_MS) * NS_PER_MS + (numbers[at + 2] as number);
    noteWrite(series, era, offsetNs);
    const row = table.append(series.id, offsetNs);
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

  /** Adds a series key to `policy.keys`, creating the series if needed. Returns its index there, or -1 if the line needs the parser. */
  #addSeries({ key: text, layout }: RowShape, start: number): number {
    const { policy, catalogue, admission } = this.#context;
    const key = canonicalKey(text);
    if (typeof key === 'string' || key.text !== text || key.hasTime || !PLAIN_KEY.test(text)) return -1;
    const measurement = policy.measurements.get(key.measurement);
    if (measurement === undefined || !place(layout, measurement)) return -1;
    const known = measurement.seriesByKey.get(text);
    if (known === undefined && admission.refuse(catalogue.seriesCountFor(key.measurement)) !== undefined) return -1;
    policy.keys.add(this.#bytes, start, start + text.length, known ?? catalogue.addSeries(measurement, text));
    return policy.keys.owners.length - 1;
  }
}

function place(layout: RowLayout, { id, fields }: MeasurementRecord): boolean {
  if (!layout.fields.every(([name, type]) => fields.get(name)?.type === type)) return false;
  layout.measurement = id;
  layout.places = layout.fields.map(([name]) => fields.get(name)?.id as number);
  return true;
}

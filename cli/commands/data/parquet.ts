import { ByteWriter, ParquetWriter, type SchemaElement } from 'hyparquet-writer';
import { utcOffsetMs } from '../../../core/base/time/zones.ts';
import { columnsOf, type Encoder, type ExportRow, type ExportStart } from '../../../core/history/index.ts';

/** A row group is held in memory until it has this many rows, or characters of text. */
const GROUP_MAX = { rows: 20_000, text: 4_000_000 };
const STRINGS = new Set(['device', 'metric', 'unit', 'note', 'text', 'currency', 'price']);

type Column = [element: SchemaElement, cellOf: (row: ExportRow) => unknown];

/** `value` holds numbers and `text` strings, since a Parquet column has one type. */
export function parquetEncoder(start: ExportStart): Encoder<Uint8Array> {
  const time = (name: string, isAdjustedToUTC: boolean): Column => [
    { name, type: 'INT64', logical_type: { type: 'TIMESTAMP', isAdjustedToUTC, unit: 'MILLIS' } },
    ([timeMs]) => BigInt(timeMs + (isAdjustedToUTC ? 0 : utcOffsetMs(start.timeZone, timeMs))),
  ];
  const column = (name: string, at: number): Column =>
    STRINGS.has(name)
      ? [{ name, type: 'BYTE_ARRAY', converted_type: 'UTF8' }, (row) => (typeof row[at] === 'string' ? row[at] : null)]
      : [
          { name, type: name === 'count' ? 'INT32' : 'DOUBLE' },
          (row) => (typeof row[at] === 'number' ? row[at] : null),
        ];
  const columns = [
    time('time', true),
    ...columnsOf(start).flatMap((name, at) =>
      [name, ...(name === 'value' ? ['text'] : [])].map((one) => column(one, at + 1)),
    ),
    time('local_time', false),
  ];
  const writer = new ByteWriter();
  const elements = columns.map(([element]): SchemaElement => ({ ...element, repetition_type: 'OPTIONAL' }));
  const parquet = new ParquetWriter({ writer, schema: [{ name: 'root', num_children: elements.length }, ...elements] });
  const group = { rows: 0, text: 0, data: columns.map((): unknown[] => []) };
  const take = (): Uint8Array => {
    const bytes = writer.getBytes().slice();
    writer.index = 0;
    return bytes;
  };
  const flush = (): void => {
    const columnData = elements.map(({ name }, at) => ({
      name,
      data: group.data[at]?.splice(0) ?? [],
      offsetIndex: false,
    }));
    void parquet.write({ columnData, rowGroupSize: group.rows });
    group.rows = group.text = 0;
  };
  return {
    head: take(),
    rows(rows) {
      for (const [at, [, cellOf]] of columns.entries()) for (const row of rows) group.data[at]?.push(cellOf(row));
      for (const row of rows) group.text += typeof row[3] === 'string' ? row[3].length : 0;
      group.rows += rows.length;
      if (group.rows >= GROUP_MAX.rows || group.text >= GROUP_MAX.text) flush();
      return take();
    },
    end() {
      flush();
      void parquet.finish();
      return take();
    },
  };
}

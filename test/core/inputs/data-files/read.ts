import { join } from 'node:path';
import { Readable } from 'node:stream';
import { FileReport, readTable, type TableOptions, type TableRow } from '../../../../core/inputs/data-files/index.ts';
import { decodeLines } from '../../../../core/inputs/data-files/lines.ts';

export function sample(name: string): string {
  return join(import.meta.dirname, 'samples', name);
}

/** Reads CSV as if from a pipe that delivers `chunkBytes` at a time. */
export async function read(content: string | Uint8Array, options: Partial<TableOptions> = {}, chunkBytes = 4_096) {
  const bytes = Buffer.from(content);
  async function* chunks(): AsyncGenerator<Buffer> {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
  }
  const report = new FileReport('test.csv');
  const table = await readTable(
    { report, lines: decodeLines(chunks(), report, options.encoding) },
    { defaultTimeZone: 'UTC', ...options },
  );
  const rows: TableRow[] = await Readable.from(table.rows).toArray();
  const timesMs = rows.map(({ timeNs }) => Number(timeNs / 1_000_000n));
  return { rows, timesMs, values: rows.map(({ values }) => values), warnings: report.warnings.join('\n'), report };
}

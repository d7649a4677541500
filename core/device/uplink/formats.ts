import { join } from 'node:path';
import { checkJsonVersion, type FormatCheck, unknownJsonKind } from '../../files/index.ts';
import { checkLogFormat } from '../../wal/index.ts';

const JSON_FILES = [
  'settings.json',
  'login.json',
  'sensor-names.json',
  'under-way.json',
  'time-lines',
  'releases/state.json',
];

export const unknownReadingFormat: FormatCheck = (record) => unknownJsonKind(record, ['ts', '@', 'tq']);

/** Checks a shim's data before anything is written; the buffer's records are checked as it opens. Rejects with FORMAT_UNSUPPORTED. */
export async function checkShimFormats(dataDir: string): Promise<void> {
  for (const name of JSON_FILES) await checkJsonVersion(join(dataDir, name));
  await checkLogFormat(join(dataDir, 'readings'));
  await checkLogFormat(join(dataDir, 'calls'), (record) => unknownJsonKind(record, ['begun', 'id']));
}

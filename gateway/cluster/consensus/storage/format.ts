import { join } from 'node:path';
import { asBuffer } from '../../../../core/base/bytes/index.ts';
import { checkFileFormat, type FormatCheck } from '../../../../core/base/files/index.ts';
import { checkLogFormat } from '../../../../core/base/wal/index.ts';
import { splitSnapshot } from '../replica/index.ts';
import { LOG_FOLDER } from './forget.ts';
import { unknownRecordFormat } from './records.ts';
import { decodeSnapshotFile, SNAPSHOT_FILES, unknownSnapshotVersion } from './snapshot-file.ts';

/** Checks the snapshot, the log and the state machine's data in them, without writing. Rejects with FORMAT_UNSUPPORTED. */
export async function checkRaftFormat(
  directory: string,
  machine: { command: FormatCheck; snapshot: FormatCheck },
): Promise<void> {
  const check: FormatCheck = (bytes) =>
    unknownSnapshotVersion(bytes) ?? machine.snapshot(asBuffer(splitSnapshot(decodeSnapshotFile(bytes).data).state));
  for (const name of SNAPSHOT_FILES) await checkFileFormat(join(directory, name), check);
  await checkLogFormat(join(directory, LOG_FOLDER), (record) => unknownRecordFormat(record, machine.command));
}

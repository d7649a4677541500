import { join } from 'node:path';
import { asBuffer } from '../../../../core/bytes/index.ts';
import { checkFileFormat, type FormatCheck } from '../../../../core/files/index.ts';
import { checkLogFormat } from '../../../../core/wal/index.ts';
import { splitSnapshot } from '../replica/index.ts';
import { LOG_FOLDER } from './forget.ts';
import { unknownRecordFormat } from './records.ts';
import { decodeSnapshotFile, SNAPSHOT_FILE, unknownSnapshotVersion } from './snapshot-file.ts';

/** Checks the snapshot, the log and the state machine's data in them, without writing. Rejects with FORMAT_UNSUPPORTED. */
export async function checkRaftFormat(
  directory: string,
  machine: { command: FormatCheck; snapshot: FormatCheck },
): Promise<void> {
  await checkFileFormat(
    join(directory, SNAPSHOT_FILE),
    (bytes) =>
      unknownSnapshotVersion(bytes) ?? machine.snapshot(asBuffer(splitSnapshot(decodeSnapshotFile(bytes).data).state)),
  );
  await checkLogFormat(join(directory, LOG_FOLDER), (record) => unknownRecordFormat(record, machine.command));
}

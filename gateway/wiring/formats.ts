import { join } from 'node:path';
import { checkJsonVersion } from '../../core/files/index.ts';
import { checkLogFormat } from '../../core/log/index.ts';
import type { GatewayConfig } from '../config.ts';
import { checkRaftFormat } from '../consensus/index.ts';
import { unknownCommandFormat, unknownSnapshotFormat } from '../coordination/state/index.ts';
import { unknownLetterFormat } from '../dead-letters/index.ts';
import { PROGRESS_VERSIONS } from '../progress/index.ts';
import { unknownMirroredFormat } from '../shards/index.ts';
import { checkStateFormat } from '../state/index.ts';
import { bufferDirectoryOf } from './buffer-care.ts';
import { progressFileOf } from './readings.ts';

/** Checks a gateway's data before anything is written; the buffer's records are checked as it opens. Rejects with FORMAT_UNSUPPORTED. */
export async function checkGatewayFormats(config: GatewayConfig): Promise<void> {
  const at = (name: string): string => join(config.dataDir, name);
  await checkJsonVersion(progressFileOf(config), PROGRESS_VERSIONS);
  for (const name of ['accounts.json', 'clock.json', 'shards.json', 'taken-over.json'])
    await checkJsonVersion(at(name));
  await checkLogFormat(bufferDirectoryOf(config));
  await checkLogFormat(at('dead-letters'), unknownLetterFormat);
  await checkLogFormat(at('standby'), unknownMirroredFormat);
  await checkStateFormat(at('state'));
  await checkRaftFormat(at('consensus'), { command: unknownCommandFormat, snapshot: unknownSnapshotFormat });
}

import { join } from 'node:path';
import { checkStateFiles } from '../../core/base/files/index.ts';
import { checkLogFormat } from '../../core/base/wal/index.ts';
import { unknownStandbyFormat } from '../../migrations/standby-log.ts';
import { checkRaftFormat } from '../cluster/consensus/index.ts';
import { unknownCommandFormat, unknownSnapshotFormat } from '../cluster/coordination/state/index.ts';
import { checkStateFormat } from '../cluster/crdt/index.ts';
import type { GatewayConfig } from '../config.ts';
import { unknownLetterFormat } from '../pipeline/dead-letters/index.ts';
import { unknownProvisionalFormat } from '../pipeline/retime/index.ts';
import { bufferDirectoryOf } from './buffer-maintenance.ts';

/** Checks a gateway's data before anything is written; the buffer's records are checked as it opens. Rejects with FORMAT_UNSUPPORTED. */
export async function checkGatewayFormats(config: GatewayConfig): Promise<void> {
  const at = (name: string): string => join(config.dataDir, name);
  await checkStateFiles(config.dataDir);
  await checkLogFormat(bufferDirectoryOf(config));
  await checkLogFormat(at('dead-letters'), unknownLetterFormat);
  await checkLogFormat(at('provisional'), unknownProvisionalFormat);
  await checkLogFormat(at('standby'), unknownStandbyFormat);
  await checkStateFormat(at('state'));
  await checkRaftFormat(at('consensus'), { command: unknownCommandFormat, snapshot: unknownSnapshotFormat });
}

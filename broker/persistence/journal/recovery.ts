import { join } from 'node:path';
import type { Logger } from 'pino';
import { messageOf } from '../../../core/errors/index.ts';
import type { Damage } from '../../../core/files/index.ts';
import type { DurableLog, LogGap } from '../../../core/wal/index.ts';
import { BrokerState, type StateLimits } from '../state/index.ts';
import { CHECKPOINT, CHECKPOINT_MIRROR, readCheckpoint, repairCheckpoint, salvageRetained } from './checkpoint-file.ts';

interface RecoveryOptions {
  brokerId: string;
  directory: string;
  log: DurableLog;
  bounds: StateLimits;
  logger: Logger;
}

/**
 * Loads the checkpoint or its mirror and repairs the other. If neither loads, `isLost` is true unless the journal can rebuild the
 * state.
 */
export async function loadCheckpoint(
  options: RecoveryOptions,
): Promise<{ state: BrokerState; isDamaged: boolean; isLost: boolean }> {
  const { brokerId, directory, log, bounds, logger } = options;
  let isDamaged = false;
  for (const name of [CHECKPOINT, CHECKPOINT_MIRROR]) {
    const state = new BrokerState(brokerId, bounds);
    const result = await readCheckpoint(directory, state, name);
    isDamaged ||= result === 'damaged';
    if (result !== 'loaded') continue;
    if (name === CHECKPOINT_MIRROR)
      logger.warn({ directory }, 'checkpoint damaged or missing; restoring it from its mirror');
    await repairCheckpoint(directory, name).catch((error: unknown) =>
      logger.warn({ reason: messageOf(error) }, 'could not copy the checkpoint'),
    );
    return { state, isDamaged: false, isLost: false };
  }
  if (isDamaged)
    logger.error(
      { code: 'JOURNAL_DAMAGED', directory },
      'checkpoint corrupt; rebuilding state from the remaining journal',
    );
  const state = new BrokerState(brokerId, bounds);
  const isLost = log.firstPosition > 0 || (isDamaged && log.nextPosition === 0);
  if (isLost) await salvageRetained(directory, state);
  return { state, isDamaged, isLost };
}

export function checkpointLoss(directory: string): Damage {
  const lost =
    'Persistent sessions with their queued messages, and some retained messages, are gone. Readings that are still in the journal are delivered again.';
  return { code: 'JOURNAL_DAMAGED', file: join(directory, CHECKPOINT), lost };
}

export function journalLoss(directory: string, gaps: readonly LogGap[]): Damage {
  const count = gaps.reduce((sum, { fromPosition, toPosition }) => sum + toPosition - fromPosition + 1, 0);
  const lost = `${count || 'Some'} of its records ${count === 1 ? 'is' : 'are'} gone, with any readings that had not reached a gateway, and changes to sessions and retained messages.`;
  return { code: 'JOURNAL_DAMAGED', file: join(directory, 'journal'), lost };
}

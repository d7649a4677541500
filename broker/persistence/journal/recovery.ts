import { join } from 'node:path';
import type { Logger } from 'pino';
import { asBuffer } from '../../../core/base/bytes/index.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import type { Damage } from '../../../core/base/files/index.ts';
import type { DurableLog, LogGap } from '../../../core/base/wal/index.ts';
import { LOCAL_SOURCE, sourceOfAccount } from '../../../core/protocol/index.ts';
import { BrokerState, decodeRecord, IngestedCursor, type StateLimits } from '../state/index.ts';
import { CHECKPOINT, CHECKPOINT_MIRROR, readCheckpoint, repairCheckpoint, salvageRetained } from './checkpoint-file.ts';

const READ_BYTES = 1_024 * 1_024;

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

/** Applies the records after the state's position. If some are missing, later feed offsets cannot be reproduced, so the epoch ends. */
export async function replayJournal(state: BrokerState, log: DurableLog): Promise<{ isWhole: boolean; bytes: number }> {
  const { feed } = state;
  const cursor = new IngestedCursor();
  // Taken first, because a copy of another broker's journal may grow meanwhile.
  const end = log.durablePosition;
  let next = state.position + 1;
  let isWhole = true;
  let bytes = 0;
  for (let records = await log.read(next, READ_BYTES); records.length > 0; records = await log.read(next, READ_BYTES)) {
    for (const { position, payload } of records) {
      isWhole &&= position === next;
      if (!isWhole) feed.epoch = undefined;
      // A copy, so that one small payload does not keep the whole chunk in memory.
      state.apply(position, decodeRecord(Uint8Array.from(payload)));
      cursor.open(asBuffer(payload));
      while (cursor.next()) {
        feed.count(cursor.shard);
        if (sourceOfAccount(cursor.account()) !== LOCAL_SOURCE)
          feed.noteBridged(cursor.topic(), cursor.bytes.subarray(cursor.payloadStart, cursor.payloadEnd));
      }
      feed.passed(position, payload.length);
      bytes += payload.length;
      next = position + 1;
    }
  }
  if (isWhole && next >= end) return { isWhole, bytes };
  feed.epoch = undefined;
  state.position = Math.max(next, end) - 1;
  return { isWhole: false, bytes };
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

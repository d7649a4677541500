import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { onTestFinished } from 'vitest';
import { BrokerStore, type StoreOptions } from '../../../broker/persistence/journal/index.ts';
import { HlcClock, systemClock } from '../../../core/base/time/index.ts';
import type { DurableLog } from '../../../core/base/wal/index.ts';
import { MemoryLog } from './memory-log.ts';

export const BOUNDS = {
  queueMessagesMax: 1_000,
  queueBytesMax: 1_024 * 1_024,
  messagesMax: 1_000,
  tombstonesMax: 10,
};

/** A temporary folder, removed at the end of the test after its brokers have stopped. */
export async function newFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'lattice-broker-'));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  return folder;
}

export async function openStore(
  log: DurableLog = new MemoryLog(),
  directory?: string,
  bounds: typeof BOUNDS & { bytesMax?: number } = BOUNDS,
  parts: Partial<StoreOptions> = {},
): Promise<BrokerStore> {
  const clock = parts.clock ?? systemClock;
  return BrokerStore.open({
    brokerId: 'broker-42',
    directory: directory ?? (await newFolder()),
    log,
    bounds,
    journalBytesMax: 64 * 1_024 * 1_024,
    clock,
    hlc: new HlcClock({ clock }),
    logger: pino({ level: 'silent' }),
    ...parts,
  });
}

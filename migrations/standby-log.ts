import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { asBuffer, tryParseJson } from '../core/base/bytes/index.ts';
import { readProtectedFile, unknownVersion, versioned } from '../core/base/files/index.ts';
import type { Clock } from '../core/base/time/index.ts';
import { openLog } from '../core/base/wal/index.ts';
import { identityOf, parseMeshTopic } from '../core/protocol/index.ts';

const TAKEN_OVER_FILE = versioned('taken-over.json');

/*
 * 0.1.0, in which gateways did not fetch from the brokers' journals, kept a standby log: copies of the messages of other
 * gateways' shards. A record is the version (1), the shard, the receive time (double), the topic's length (16 bits), the topic
 * and the payload.
 */
const HEAD_BYTES = 12;
const READ_BYTES = 256 * 1024;
/** For each shard, the standby log position below which a failover has already moved the messages into the buffer. */
const takenOverSchema = z.array(z.tuple([z.int(), z.int()]));

export interface StandbyMigrationOptions {
  dataDir: string;
  clock: Clock;
  dedupIndex: { isSettled(key: { site: string; device: string; boot: string; seq: number }): boolean };
  owns: (shard: number) => boolean;
  /** Resolves once the message is in the buffer. `position` identifies it, should the migration be repeated. */
  take: (message: { topic: string; payload: Uint8Array; receivedMs: number; position: number }) => Promise<unknown>;
}

/** Moves a standby log into the buffer and deletes it. After a failure the log stays for the next start. */
export async function migrateStandbyLog(options: StandbyMigrationOptions): Promise<void> {
  const { dataDir, clock, dedupIndex, owns, take } = options;
  const [directory, takenOverFile] = [join(dataDir, 'standby'), join(dataDir, TAKEN_OVER_FILE)];
  if (!existsSync(directory)) return;
  const takenOver = new Map(tryParseJson(await readProtectedFile(takenOverFile).catch(() => '[]'), takenOverSchema));
  const takeRecord = async (position: number, bytes: Buffer): Promise<void> => {
    const shard = bytes[1] as number;
    if (bytes.length < HEAD_BYTES || position < (takenOver.get(shard) ?? 0)) return;
    const payloadAt = HEAD_BYTES + bytes.readUInt16BE(10);
    const [topic, payload] = [bytes.toString('utf8', HEAD_BYTES, payloadAt), bytes.subarray(payloadAt)];
    const source = parseMeshTopic(topic);
    const identity = source?.kind === 'state' ? identityOf(payload) : undefined;
    if (source !== undefined && identity !== undefined && dedupIndex.isSettled({ ...source, ...identity })) return;
    // For another gateway's shard, takes the message only if it has `seq` and `ts`, which make the owner's copy a harmless
    // duplicate.
    const isIdempotent = identity !== undefined && /"ts"\s*:/.test(payload.toString());
    if (owns(shard) || isIdempotent)
      await take({ topic, payload, receivedMs: Math.round(bytes.readDoubleBE(2)), position });
  };
  const log = await openLog({ directory }, { clock });
  try {
    let next = Math.max(log.firstPosition, (await log.cursor('open')).position);
    while (next < log.durablePosition) {
      const records = await log.read(next, READ_BYTES);
      await Promise.all(records.map(({ position, payload }) => takeRecord(position, asBuffer(payload))));
      next = (records.at(-1)?.position ?? log.durablePosition) + 1;
    }
  } finally {
    await log.close();
  }
  await rm(directory, { recursive: true });
  await rm(takenOverFile, { force: true });
}

/** Names the format of a record in the standby log if this version does not know it. */
export function unknownStandbyFormat(record: Buffer): string | undefined {
  return unknownVersion(record[0], [1]);
}

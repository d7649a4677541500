import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { systemClock as clock } from '../../core/base/time/index.ts';
import { openLog } from '../../core/base/wal/index.ts';
import { migrateStandbyLog } from '../../migrations/standby-log.ts';
import { scratchFolder } from '../core/base/wal/support.ts';

const TOPIC = 'mesh/v1/home/d1/state';
const [OWNED, MIRRORED] = [1, 2];

it('moves what may be unstored into the buffer, and deletes the log only after that', async () => {
  const dataDir = await scratchFolder();
  const log = await openLog({ directory: join(dataDir, 'standby') }, { clock });
  const messages = [
    [OWNED, '{"v":"taken over before"}'],
    [OWNED, '{"v":"interrupted failover"}'],
    [MIRRORED, '{"v":"the owner has it"}'],
    [MIRRORED, '{"boot":"b","seq":1,"ts":1,"v":"stored"}'],
    [MIRRORED, '{"boot":"b","seq":2,"ts":2,"v":"idempotent"}'],
  ] as const;
  for (const [shard, payload] of messages) {
    const head = Buffer.concat([Buffer.of(1, shard), Buffer.alloc(9), Buffer.of(TOPIC.length)]);
    head.writeDoubleBE(1234.2, 2);
    await log.append(Buffer.concat([head, Buffer.from(TOPIC + payload)]));
  }
  await log.close();
  await writeFile(join(dataDir, 'taken-over.json'), JSON.stringify([[OWNED, 1]]));
  const dedupIndex = { isSettled: ({ seq }: { seq: number }) => seq === 1 };
  const options = { dataDir, clock, dedupIndex, owns: (shard: number) => shard === OWNED };
  await expect(migrateStandbyLog({ ...options, take: () => Promise.reject(new Error('full')) })).rejects.toThrow(
    'full',
  );
  const taken: unknown[] = [];
  await migrateStandbyLog({
    ...options,
    take: async ({ topic, payload, receivedMs }) => taken.push([topic, JSON.parse(String(payload)).v, receivedMs]),
  });
  expect(taken).toEqual(['interrupted failover', 'idempotent'].map((v) => [TOPIC, v, 1234]));
  expect(await readdir(dataDir)).toEqual([]);
});

import { LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock as clock } from '../../../core/base/time/index.ts';
import { storeLimitsSchema } from '../../../store/config.ts';
import { type Engine, openEngine } from '../../../store/engine/index.ts';
import { Completeness } from '../../../store/group/completeness.ts';
import type { BackupRecord } from '../archive.ts';

type RecordOf<Type> = Extract<BackupRecord, { type: Type }>;

/** Writes a backup file's databases and points to a new store, and passes the other records on. */
export async function* restoreStore(
  dataDir: string,
  records: AsyncIterable<BackupRecord>,
): AsyncGenerator<BackupRecord> {
  const engine = await openEngine({
    dataDir,
    clock,
    limits: storeLimitsSchema.parse({ fieldsPerMeasurementMax: 65_536 }),
  });
  const databases: RecordOf<'database'>[] = [];
  try {
    for await (const record of records) {
      if (record.type === 'database') {
        await createDatabase(engine, record);
        databases.push(record);
      } else if (record.type === 'points') await writePoints(engine, record);
      else yield record;
    }
    // Set the retention last. Otherwise the store would reject expired points, and writePoints() treats any rejection as a failure.
    for (const { name: database, policies } of databases) {
      for (const { name, durationS } of policies)
        await engine.alterPolicy(database, name, { durationNs: BigInt(durationS) * 1_000_000_000n });
    }
  } finally {
    await engine.close();
  }
  await new Completeness(dataDir, clock).note();
}

async function createDatabase(engine: Engine, { name: database, policies }: RecordOf<'database'>): Promise<void> {
  await engine.createDatabase(database);
  for (const { name } of engine.database(database)?.policies ?? []) await engine.dropPolicy(database, name);
  for (const { name, isDefault } of policies) await engine.createPolicy(database, name, { durationNs: 0n, isDefault });
}

async function writePoints(engine: Engine, { database, policy, text }: RecordOf<'points'>): Promise<void> {
  const { malformed, dropped, dropReason } = await engine.write({
    database,
    policy,
    body: Buffer.from(text),
    stampUnitNs: 1n,
    isOld: true,
  });
  if (malformed.length + dropped > 0)
    throw new LatticeError('BACKUP_FAILED', `The store rejected points of ${database}: ${malformed[0] ?? dropReason}.`);
}

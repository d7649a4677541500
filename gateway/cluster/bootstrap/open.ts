import { join } from 'node:path';
import { z } from 'zod';
import { messageOf } from '../../../core/base/errors/index.ts';
import { recordDamage, stateFile, versioned } from '../../../core/base/files/index.ts';
import { serial } from '../../../core/base/structures/index.ts';
import { markRollback } from '../audit-log/index.ts';
import { type Coordinator, openEtcdCoordinator, openZooKeeperCoordinator } from '../coordination/index.ts';
import type { ConsensusConfig, ExternalConsensusConfig } from './config.ts';
import { ExternalConsensus } from './external-consensus.ts';
import { seedEtcd, seedZooKeeper } from './external-seed.ts';
import { guardEngine } from './guarded-engine.ts';
import { withMigratedReads } from './migrated-kv.ts';
import { RaftConsensus } from './raft-consensus.ts';
import { progressSchema, RollbackDetector } from './rollback-detector.ts';
import { withSavedSettings } from './saved-settings.ts';
import { readSeed, removeSeed } from './seed.ts';
import type { Consensus, ConsensusOptions } from './types.ts';

const PROGRESS_FILE = versioned('engine-progress.json');

export async function openConsensus(config: ConsensusConfig, options: ConsensusOptions): Promise<Consensus> {
  const agreement =
    config.driver === 'raft'
      ? new RaftConsensus(config, options)
      : new ExternalConsensus(await withSavedSettings(await openGuarded(config, options), options), config, options);
  await agreement.start();
  return agreement;
}

async function openGuarded(config: ExternalConsensusConfig, options: ConsensusOptions): Promise<Coordinator> {
  const { dataDir, name, log } = options;
  const file = join(dataDir, PROGRESS_FILE);
  // The file holds the revisions that RollbackDetector has seen. It is ignored if it was saved for another engine, prefix or gateway name.
  const scope = `${config.driver} ${config.driver === 'etcd' ? config.prefix : config.path} ${name}`;
  const schema = progressSchema.extend({ scope: z.literal(scope) });
  const state = stateFile(file, schema.optional().catch(undefined), { log });
  const saved = await state.load();
  const engine = await openEngine(config, options);
  const inTurn = serial();
  const detector = new RollbackDetector(engine, {
    ...options,
    driver: config.driver,
    saved,
    save: (progress) =>
      inTurn(() => state.save(JSON.stringify({ version: 1, scope, ...progress }))).catch((error: unknown) =>
        log.warn({ file, reason: messageOf(error) }, 'failed to save the KV revision'),
      ),
    async onLoss(description, floor) {
      const lost = `${description} Any links to boards are revoked.`;
      log.error({ code: 'COORDINATION_ROLLED_BACK' }, lost);
      await recordDamage(dataDir, { code: 'COORDINATION_ROLLED_BACK', file: '', lost });
      await markRollback(engine, floor, options.clock.wallMs());
      await options.onRollback?.(withMigratedReads(engine), floor);
    },
  });
  return guardEngine(engine, detector, options);
}

async function openEngine(config: ExternalConsensusConfig, options: ConsensusOptions): Promise<Coordinator> {
  const { clock, random, log, dataDir } = options;
  const seed = readSeed(dataDir);
  const [engine, load] =
    config.driver === 'etcd'
      ? [await openEtcdCoordinator(config, { clock, random }), seedEtcd]
      : [await openZooKeeperCoordinator(config, { clock, random, log, seed }), seedZooKeeper];
  if (seed === undefined) return engine;
  try {
    if (!(await load(engine, seed)))
      log.warn(`${config.driver} already has keys for this site; they are kept, and the backup's are not loaded`);
  } catch (error) {
    await engine.close();
    throw error;
  }
  await removeSeed(dataDir);
  return engine;
}

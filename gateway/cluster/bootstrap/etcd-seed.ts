import { createHash } from 'node:crypto';
import type { Coordinator } from '../coordination/index.ts';
import { readSnapshot } from '../coordination/state/index.ts';
import { readSeed, removeSeed } from './seed.ts';
import type { ConsensusOptions } from './types.ts';

/**
 * Holds the hash of the backup's keys while they are loaded into etcd, so that other gateways, or this one after a restart, can
 * continue.
 */
const LOADING_KEY = 'lattice/gateways-seed';
const KEYS_IN_FLIGHT = 64;

/** Loads a restored backup's keys into etcd, unless the site's key prefix already holds other data. Rejects with etcd's errors. */
export async function seedEtcd(
  etcd: Coordinator,
  { dataDir, log }: Pick<ConsensusOptions, 'dataDir' | 'log'>,
): Promise<void> {
  const seed = readSeed(dataDir);
  if (seed === undefined) return;
  const hash = createHash('sha256').update(seed).digest('hex');
  if ((await etcd.range({ prefix: '' }, { limit: 1 })).keyValues.length === 0) {
    await etcd.transaction({
      compare: [{ key: LOADING_KEY, target: 'createRevision', op: '=', value: 0 }],
      success: [{ op: 'put', key: LOADING_KEY, value: hash }],
      failure: [],
    });
  }
  const state = (await etcd.get(LOADING_KEY))?.value;
  if (state === hash) {
    const keys = readSnapshot(seed).settled.filter(({ key }) => key !== LOADING_KEY);
    const compare = [{ key: LOADING_KEY, target: 'value', op: '=', value: hash } as const];
    for (let at = 0; at < keys.length; at += KEYS_IN_FLIGHT) {
      await Promise.all(
        keys
          .slice(at, at + KEYS_IN_FLIGHT)
          .map(({ key, value }) => etcd.transaction({ compare, success: [{ op: 'put', key, value }], failure: [] })),
      );
    }
    await etcd.put(LOADING_KEY, `loaded ${hash}`);
  } else if (state !== `loaded ${hash}`) {
    log.warn("etcd already has keys under this site's prefix; they are kept, and the backup's are not loaded");
  }
  await removeSeed(dataDir);
}

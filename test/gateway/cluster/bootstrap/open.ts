import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { type Consensus, consensusSchema, openConsensus } from '../../../../gateway/cluster/bootstrap/index.ts';
import { engineOptions } from '../../../../gateway/collections/index.ts';
import { COLLECTIONS } from '../../../../gateway/features/collections.ts';

export const SITE_KEY = 'the key of a site, for tests';

/** Opens one gateway's consensus member from its configuration. */
export function open(
  name: string,
  config: object,
  members: readonly string[],
  dataDir = mkdtempSync(join(tmpdir(), `lattice-agreement-${name}-`)),
): Promise<Consensus> {
  return openConsensus(consensusSchema.parse(config), {
    ...engineOptions(COLLECTIONS),
    site: 'home',
    name,
    siteKey: SITE_KEY,
    dataDir,
    members: [...members],
    clock: systemClock,
    stamps: { clock: systemClock, uncertaintyMs: () => 1 },
    random: seededRandom(`${name} ${process.hrtime.bigint()}`),
    log: pino({ level: 'silent' }),
  });
}

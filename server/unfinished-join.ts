/*
 * A join must survive a power cut at any write, although its token works only once.
 *
 * 1. `node/` is created before the site hears of this node. From then until the join ends, the folder cannot start a site of its own.
 * 2. The site's whole response is saved in one write, as `node/join.json`. From then on, any start finishes the join.
 * 3. The node's files are written from it, with secrets.json last.
 *
 * A cut between 1 and 2 loses the response, so the join is repeated with a new token.
 */

import { existsSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { z } from 'zod';
import {
  existsMirrored,
  makePrivateDirectory,
  removeMirrored,
  syncDirectory,
  writeFileAtomic,
} from '../core/base/files/index.ts';
import { markAccountsPending } from '../core/site/accounts/index.ts';
import {
  hasCounts,
  saveEngines,
  saveNetwork,
  saveSecrets,
  secretsPath,
  siteDirOf,
} from '../core/site/local-mesh/index.ts';
import { nodeFile, readJson, saveCredentials, saveState, writeJson } from './folder.ts';
import { joinResponseSchema } from './messages.ts';
import { refuse } from './refuse.ts';

const acceptedSchema = joinResponseSchema.extend({
  ca: z.string(),
  key: z.string(),
  joinedWith: z.string(),
  network: z.object({ listen: z.string(), advertise: z.string().optional() }),
});
/** The site's response, and what only the joining node knows. */
export type AcceptedJoin = z.infer<typeof acceptedSchema>;

const acceptedFile = (dataDir: string): string => nodeFile(dataDir, 'join.json');

export const hasSecrets = (dataDir: string): boolean => existsMirrored(secretsPath(dataDir));

/** A first start saves the secrets before it creates `node/`, and a folder that has run and lost its secrets has its process counts. */
export function isJoinUnfinished(dataDir: string): boolean {
  return existsSync(siteDirOf(dataDir)) && !hasSecrets(dataDir) && !hasCounts(dataDir);
}

/** Throws REFUSED_FOR_SAFETY instead of letting a new site start in the folder of an unfinished join. */
export function checkNoJoinBegun(dataDir: string): void {
  if (!isJoinUnfinished(dataDir)) return;
  if (existsSync(acceptedFile(dataDir)))
    refuse(`The join of ${dataDir} to a site did not finish. Run \`lattice serve\` to finish it.`);
  refuse(
    `The join of ${dataDir} to a site did not finish. Run \`lattice token create\` on a node of that site, then \`lattice serve --join TOKEN\` here. For a new site instead, empty the folder.`,
  );
}

/** Saves the result of `request`, which asks the site to admit this node. If it rejects, the folder stays as it was. */
export async function recordJoin(dataDir: string, request: () => Promise<AcceptedJoin>): Promise<void> {
  const hadBegun = existsSync(siteDirOf(dataDir));
  await makePrivateDirectory(siteDirOf(dataDir));
  await syncDirectory(dataDir);
  const accepted = await request().catch(async (error: unknown) => {
    if (!hadBegun) await rmdir(siteDirOf(dataDir));
    throw error;
  });
  await writeJson(acceptedFile(dataDir), accepted);
}

/** Writes the node's files from a recorded join, if there is one. */
export async function finishJoin(dataDir: string): Promise<void> {
  const accepted = await readJson(acceptedFile(dataDir), acceptedSchema);
  if (accepted === undefined) return;
  if (!hasSecrets(dataDir)) {
    const { ca, caKey, cert, key, secrets, settings, engines = {}, network, ...state } = accepted;
    await saveCredentials(dataDir, { ca, caKey, cert, key });
    await markAccountsPending(siteDirOf(dataDir));
    const settingsFile = join(dataDir, 'settings.yaml');
    if (Object.keys(settings).length > 0 && !existsSync(settingsFile))
      await writeFileAtomic(settingsFile, stringify(settings));
    if (engines.store ?? engines.etcd ?? engines.zookeeper) await saveEngines(dataDir, engines);
    await saveNetwork(dataDir, network);
    await saveState(dataDir, state);
    await saveSecrets(dataDir, secrets);
  }
  await removeMirrored(acceptedFile(dataDir));
}

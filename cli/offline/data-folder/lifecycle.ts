import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { useEncryption } from '../../../core/base/encryption/index.ts';
import { EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { checkJsonVersion, lockDirectory, makePrivateDirectory } from '../../../core/base/files/index.ts';
import { repairMeshFiles, versionsOf } from '../../../core/site/local-mesh/index.ts';
import { correctSiteKey, migrateMeshFolder } from '../../../migrations/mesh-folder.ts';
import { settleStagedSite } from './staged-site.ts';

/** Exists in a data folder while `lattice site separate` changes it. */
export const SEPARATION_MARK = 'separation.unfinished';

/** Runs `work` while holding the data folder's lock. Throws DATA_LOCKED, DATA_UNUSABLE, FORMAT_UNSUPPORTED, and for a wrong or missing key. */
export async function inDataFolder<T>(
  dataDir: string,
  work: () => Promise<T>,
  encryptionKeyFile?: string,
  { isSeparating = false } = {},
): Promise<T> {
  const unlock = await takeDirectory(dataDir);
  try {
    if (!isSeparating && existsSync(join(dataDir, SEPARATION_MARK)))
      throw new LatticeError(
        'REFUSED_FOR_SAFETY',
        `\`lattice site separate\` did not finish in ${dataDir}; repeat it.`,
      );
    await settleStagedSite(dataDir);
    await encryptMeshFolder(dataDir, encryptionKeyFile);
    for (const name of ['layout.json', 'network.json', 'secrets.json'])
      await checkJsonVersion(join(dataDir, name), versionsOf(name));
    const warn = (message: string): void => void io().stderr.write(`${message}\n`);
    await correctSiteKey(dataDir, warn);
    await repairMeshFiles(dataDir, { warn: (_, message) => warn(message) });
    await migrateMeshFolder(dataDir, warn);
    return await work();
  } finally {
    await unlock();
  }
}

/** Throws DATA_LOCKED, DATA_UNUSABLE. */
async function takeDirectory(dataDir: string): Promise<() => Promise<void>> {
  try {
    await makePrivateDirectory(dataDir);
    return await lockDirectory(dataDir);
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    throw new LatticeError('DATA_UNUSABLE', `${messageOf(cause)}.`, { cause });
  }
}

/** Resolves on Ctrl-C, SIGTERM or SIGHUP. A second Ctrl-C ends the process at once, and the children with it. */
export function waitForShutdown(): Promise<void> {
  return new Promise((resolveEnd) => {
    let times = 0;
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      io().on(signal, () => {
        if (++times > 1) process.exit(EXIT.failed);
        resolveEnd();
      });
    }
  });
}

/** Checks the key of a mesh's or node's folder, and encrypts what is still plain, also in the folders of processes that no longer run. */
async function encryptMeshFolder(dataDir: string, encryptionKeyFile: string | undefined): Promise<void> {
  const onRewrite = (): void => void io().stderr.write(`Encrypting the existing data in ${dataDir} …\n`);
  if (!(await useEncryption({ dataDir, encryptionKeyFile, onRewrite }))) return;
  for (const name of readdirSync(dataDir)) {
    if (!/^store(-\d+)?$/.test(name) || !existsSync(join(dataDir, name, 'chunks'))) continue;
    await (await import('../../../store/engine/encrypt.ts')).encryptStore(join(dataDir, name));
  }
}

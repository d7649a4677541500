import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { io } from '../../../core/command/io.ts';
import { useEncryption } from '../../../core/encryption/index.ts';

/** Checks the key of a mesh's or node's folder, and encrypts what is still plain, also in the folders of processes that no longer run. */
export async function encryptMeshFolder(dataDir: string, encryptionKeyFile: string | undefined): Promise<void> {
  const onRewrite = (): void => void io().stderr.write(`Encrypting the existing data in ${dataDir} …\n`);
  if (!(await useEncryption({ dataDir, encryptionKeyFile, onRewrite }))) return;
  for (const name of readdirSync(dataDir)) {
    if (!/^store(-\d+)?$/.test(name) || !existsSync(join(dataDir, name, 'chunks'))) continue;
    await (await import('../../../store/engine/encrypt.ts')).encryptStore(join(dataDir, name));
  }
}

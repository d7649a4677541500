import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readCheckpoint as readBrokerCheckpoint } from '../../../../broker/persistence/journal/checkpoint-file.ts';
import type { BrokerState } from '../../../../broker/persistence/state/index.ts';
import { useEncryption } from '../../../../core/base/encryption/index.ts';
import { codeOf } from '../../../../core/base/errors/index.ts';
import { encryptBytes, KEY_NOTE, removeMirrored, writeProtectedFile } from '../../../../core/base/files/index.ts';
import { nodeLogFs } from '../../../../core/base/wal/index.ts';
import { chunkHash } from '../../../../core/device/artifacts/index.ts';
import { readSnapshotFile } from '../../../../gateway/cluster/consensus/storage/snapshot-file.ts';
import { readCheckpoint } from '../../../../gateway/cluster/crdt/storage/checkpoint.ts';
import { ChunkFiles } from '../../../../gateway/devices/artifacts/chunk-files.ts';
import { loadProgress } from '../../../../gateway/pipeline/checkpoint/file.ts';
import { newKey, newKeyFile } from '../../../support/encryption.ts';
import { scratchFolder } from '../wal/support.ts';

const CONTENT = Buffer.from('content');
const HASH = chunkHash(CONTENT);
const artifactsIn = (directory: string): Promise<ChunkFiles> => ChunkFiles.open({ directory, bytesMax: 1_000 });

/** Each case: a name, the file, its reader, and the reader's result for a damaged unencrypted file. */
const READERS: [string, string, (folder: string) => Promise<unknown>, unknown][] = [
  ['broker checkpoint', 'checkpoint', (folder) => readBrokerCheckpoint(folder, {} as BrokerState), 'damaged'],
  ['CRDT checkpoint', 'checkpoint', (folder) => readCheckpoint(join(folder, 'checkpoint')), 'STATE_DAMAGED'],
  ['Raft snapshot', 'snapshot', (folder) => readSnapshotFile(nodeLogFs, folder), 'RAFT_STORAGE_DAMAGED'],
  ['progress file', 'progress.json', (folder) => loadProgress(join(folder, 'progress.json')), 'PROGRESS_DAMAGED'],
  ['artifact chunk', HASH, async (folder) => (await artifactsIn(folder)).read(HASH), undefined],
];

describe.each(READERS)('an encrypted %s', (_what, name, read, damaged) => {
  async function written(): Promise<string> {
    const dataDir = await scratchFolder();
    await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
    await writeProtectedFile(join(dataDir, name), CONTENT);
    return dataDir;
  }

  it('is handled as damage when it is torn', async () => {
    const folder = await written();
    writeFileSync(join(folder, name), readFileSync(join(folder, name)).subarray(0, -1));
    expect(await read(folder).catch(codeOf)).toBe(damaged);
  });

  it('is not handled as damage when the key is missing', async () => {
    const folder = await written();
    await removeMirrored(join(folder, KEY_NOTE));
    expect(await read(folder).catch(codeOf)).toBe('ENCRYPTION_KEY_MISSING');
    expect(existsSync(join(folder, name))).toBe(true);
  });
});

it('serves an artifact that is itself an encrypted file, before and after encryption is turned on', async () => {
  const dataDir = await scratchFolder();
  const [artifacts, bytes] = [await artifactsIn(join(dataDir, 'artifacts')), encryptBytes(newKey(), CONTENT)];
  await artifacts.write(chunkHash(bytes), bytes);
  expect(await artifacts.read(chunkHash(bytes))).toEqual(bytes);
  await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
  expect(await artifacts.read(chunkHash(bytes))).toEqual(bytes);
});

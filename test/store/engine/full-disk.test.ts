import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { useEncryption } from '../../../core/base/encryption/index.ts';
import type { Engine } from '../../../store/engine/index.ts';
import { newKeyFile } from '../../support/encryption.ts';
import { chunkFiles, flipBit } from '../damage-support.ts';
import { contentsOf, openHere } from './engine-support.ts';

const disk = mkdtempSync(join(tmpdir(), 'lattice-tmpfs-'));
const isMounted = spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=2m', 'tmpfs', disk]).status === 0;
const reason = isMounted ? '' : ' (needs permission to mount a tmpfs: run as root)';

afterAll(() => {
  if (isMounted) spawnSync('umount', ['-l', disk]);
  rmSync(disk, { recursive: true, force: true });
});

const write = (engine: Engine, line: string): Promise<unknown> =>
  engine.write({ database: 'db', body: Buffer.from(line), stampUnitNs: 1n });

describe.skipIf(!isMounted)(`a store on a full disk${reason}`, () => {
  test.each([false, true])(
    'opens intact, also with flipped bits, and resumes when there is room (encrypted: %s)',
    async (isEncrypted) => {
      const dataDir = mkdtempSync(join(disk, 'store-'));
      if (isEncrypted) await useEncryption({ dataDir, encryptionKeyFile: newKeyFile() });
      let engine = await openHere(dataDir);
      await engine.createDatabase('db');
      await write(engine, 'm v=1 1');
      await engine.check();
      await write(engine, 'm v=2 2');
      const before = contentsOf(engine);
      await engine.close();
      flipBit(chunkFiles(dataDir)[0] as string, 8 * 80);
      flipBit(join(dataDir, 'catalogue.db'), 8 * 5_000);
      const ballast = join(disk, 'ballast');
      expect(() => writeFileSync(ballast, Buffer.alloc(4_000_000))).toThrow(/ENOSPC/);
      engine = await openHere(dataDir);
      expect(contentsOf(engine)).toEqual(before);
      await expect(engine.damage.repair()).rejects.toThrow(/ENOSPC/);
      rmSync(ballast);
      await write(engine, 'm v=3 3');
      expect(await engine.check()).toMatchObject({ points: 3, damaged: 0 });
      await engine.close();
    },
  );
});

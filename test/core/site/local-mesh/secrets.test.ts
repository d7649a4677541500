import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { inDataFolder } from '../../../../cli/offline/data-folder/lifecycle.ts';
import { verifyPassword } from '../../../../core/auth/index.ts';
import { checkJsonVersion } from '../../../../core/base/files/index.ts';
import { loadSecrets, readSecrets } from '../../../../core/site/local-mesh/index.ts';

let directory: string;
let path: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'lattice-secrets-'));
  path = join(directory, 'secrets.json');
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

describe('loadSecrets', () => {
  it('saves a named site in a version that earlier releases refuse', async () => {
    await loadSecrets(directory, 'shop');
    await expect(checkJsonVersion(path, [1])).rejects.toMatchObject({ code: 'FORMAT_UNSUPPORTED' });
    expect(await inDataFolder(directory, () => loadSecrets(directory))).toMatchObject({ site: 'shop' });
  });

  it('creates them once, owner-only', async () => {
    expect(readSecrets(directory)).toBeUndefined();
    const made = await loadSecrets(directory);
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(await loadSecrets(directory)).toEqual(made);
    expect(readSecrets(directory)).toEqual(made);
    expect(await verifyPassword(made.operator.password, made.operator.passwordHash)).toBe(true);
  });

  it.each(['', '{', '{"siteKey":"short"}'])('refuses a damaged file and leaves it alone: %s', async (text) => {
    writeFileSync(path, text);
    await expect(loadSecrets(directory)).rejects.toMatchObject({ code: 'CONFIG_UNREADABLE' });
    expect(readFileSync(path, 'utf8')).toBe(text);
  });
});

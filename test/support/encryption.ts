import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { onTestFinished } from 'vitest';
import { EncryptionKey } from '../../core/base/files/index.ts';

export const newKey = (): EncryptionKey => new EncryptionKey(randomBytes(32), 'test.key');

/** For suites that run with and without encryption. */
export const KEYS = [
  { mode: 'plain', key: undefined },
  { mode: 'encrypted', key: newKey() },
];

/** A new key, in a folder of its own that is removed after the test, or by `onEnd`. */
export function newKeyFile(onEnd: (remove: () => void) => void = onTestFinished): string {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-key-'));
  onEnd(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, 'key'), randomBytes(32).toString('hex'), { mode: 0o600 });
  return join(folder, 'key');
}

/** Every file under the folder that holds the text: as it is, as hexadecimal, or as Base64 at any alignment. */
export function filesWith(folder: string, text: string): string[] {
  const base64 = [0, 1, 2].map((skip) => Buffer.from(text).subarray(skip).toString('base64').slice(0, -4));
  const forms = [text, Buffer.from(text).toString('hex'), ...base64.filter((form) => form.length >= 12)];
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => {
      const content = readFileSync(path);
      return forms.some((form) => content.includes(form));
    })
    .map((path) => relative(folder, path));
}

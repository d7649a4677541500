import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { APP_BYTES_MAX, packApp, unpackApp } from '../../../../core/device/apps/index.ts';

let folder = '';
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'lattice-archive-'));
});
afterEach(() => rmSync(folder, { recursive: true }));
const at = (path) => join(folder, path);
const file = (name, content, mode = 0o644) => {
  writeFileSync(at(name), content, { mode });
  return at(name);
};

test('keeps contents and the executable bit, and gives the same bytes in any order', async () => {
  const big = randomBytes(200_000);
  const files = [
    { path: 'src/main.ts', source: file('1', 'a\nb') },
    { path: 'node_modules/é/run', source: file('2', big, 0o700) },
    { path: 'empty', source: file('3', '') },
  ];
  await packApp('src/main.ts', files, at('one'));
  await packApp('src/main.ts', files.toReversed(), at('two'));
  expect(readFileSync(at('one')).equals(readFileSync(at('two')))).toBe(true);
  expect(await unpackApp(at('one'), at('out'))).toBe('src/main.ts');
  expect(readFileSync(at('out/src/main.ts'), 'utf8')).toBe('a\nb');
  expect(readFileSync(at('out/empty'), 'utf8')).toBe('');
  expect(readFileSync(at('out/node_modules/é/run')).equals(big)).toBe(true);
  expect(['src/main.ts', 'node_modules/é/run'].map((path) => statSync(at(`out/${path}`)).mode & 0o100)).toEqual([
    0, 0o100,
  ]);
});

test('an archive may have no entry', async () => {
  await packApp(undefined, [], at('one'));
  expect(await unpackApp(at('one'), at('out'))).toBeUndefined();
});

test('refuses to pack too many bytes', async () => {
  truncateSync(file('big', ''), APP_BYTES_MAX + 1);
  await expect(packApp('a', [{ path: 'a', source: at('big') }], at('one'))).rejects.toThrow('larger than 256 MiB');
});

const listing = (path, sizeBytes, rest) =>
  gzipSync(`${JSON.stringify({ files: [{ path, sizeBytes, isExecutable: false }] })}\n${rest}`);
test.each([
  ['not inside', listing('../left', 1, 'x')],
  ['not inside', listing('/left', 1, 'x')],
  ['larger than', listing('a', APP_BYTES_MAX + 1, 'x')],
  ['cut short', listing('a', 2, 'x')],
  ['more bytes', listing('a', 1, 'xy')],
  ['too long', gzipSync(Buffer.alloc(9 << 20))],
  ['not a valid program archive', Buffer.from('export default 1')],
])('refuses an archive: %s', async (message, bytes) => {
  const error = await unpackApp(file('one', bytes), at('out')).catch((error) => error);
  expect(error).toMatchObject({ code: 'ARTIFACT_INVALID', message: expect.stringContaining(message) });
  expect(existsSync(at('left'))).toBe(false);
});

import { hash } from 'node:crypto';
import { createReadStream, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { readSecrets } from '../../broker/bridge/secrets.ts';
import { io, withIo } from '../../core/base/command/io.ts';
import { readPassword } from '../../core/base/command/prompter.ts';
import { readKeyFile } from '../../core/base/files/folder-key.ts';
import { checkDigest } from '../../firmware-shim/flash/image.ts';
import { identitiesOf } from '../../firmware-shim/flash/settings.ts';

const folder = mkdtempSync(join(tmpdir(), 'lattice-secrets-'));
afterAll(() => rmSync(folder, { recursive: true }));

function fileWith(name: string, content: Buffer | string): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

const CARD = {
  name: 'shed',
  count: 1,
  user: 'pi',
  data: folder,
  site: 'home',
  tls: false,
  broker: ['mqtt://127.0.0.1:1883'],
};

it('refuses a password in Windows-1252, which would be garbled', async () => {
  const passwordFile = fileWith('password', Buffer.from('grüne Tomaten', 'latin1'));
  const refusal = { code: expect.any(String), message: expect.stringContaining('save it as UTF-8') };
  await expect(readSecrets({ passwordFile })).rejects.toMatchObject(refusal);
  await expect(identitiesOf({ ...CARD, passwordFile }, {}, () => {})).rejects.toMatchObject(refusal);
  await expect(withIo({ ...io(), stdin: createReadStream(passwordFile) }, readPassword)).rejects.toMatchObject(refusal);
});

describe.each<[string, (line: string) => Buffer]>([
  ['no line ending', (line) => Buffer.from(line)],
  ['a byte order mark', (line) => Buffer.from(`\ufeff${line}\r\n`)],
  ['UTF-16', (line) => Buffer.from(`\ufeff${line}\r\n`, 'utf16le')],
  ['a lone CR', (line) => Buffer.from(`${line}\r`)],
  ['blank lines at its end', (line) => Buffer.from(`${line}\n\n  \n`)],
])('a one-line file with %s', (_, saved) => {
  it('gives the same password to a bridge, a card and standard input', async () => {
    const password = ' grüne Tomaten ';
    const passwordFile = fileWith('password', saved(password));
    expect(await readSecrets({ passwordFile })).toEqual({ password });
    expect(await identitiesOf({ ...CARD, passwordFile }, {}, () => {})).toMatchObject([{ password }]);
    expect(await withIo({ ...io(), stdin: createReadStream(passwordFile) }, readPassword)).toBe(password);
  });

  it("is decoded as a bridge's TLS file", async () => {
    const file = fileWith('tls', saved('-----BEGIN'));
    const { ca, cert, key } = await readSecrets({ tls: { caFile: file, certFile: file, keyFile: file } });
    expect([ca, cert, key].map((pem) => String(pem).split('\n')[0])).toEqual(Array(3).fill('-----BEGIN'));
  });

  it('is read as an encryption key and as a checksum', async () => {
    const hex = hash('sha256', 'image');
    const file = fileWith('image.sha256', saved(hex));
    expect(readKeyFile(file).id).toEqual(readKeyFile(fileWith('key', hex)).id);
    expect(await checkDigest(fileWith('image', 'image'))).toBe('beside');
  });
});

it('says that an SSH key file or a checksum is empty', async () => {
  const [empty, warn] = [fileWith('image.sha256', '\n'), vi.fn()];
  await identitiesOf({ ...CARD, passwordFile: fileWith('password', 'secret'), sshKey: [empty] }, {}, warn);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('contains no key'));
  await expect(checkDigest(fileWith('image', 'image'))).rejects.toThrow('is empty');
});

it("passes a bridge's empty CA file as a buffer, so that the public CAs are not trusted instead", async () => {
  expect(await readSecrets({ tls: { caFile: fileWith('tls', '') } })).toEqual({ ca: Buffer.alloc(0) });
});

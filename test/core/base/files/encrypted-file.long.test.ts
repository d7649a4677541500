import { createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { crc32 } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { codeOf } from '../../../../core/base/errors/index.ts';
import {
  decryptBytes,
  decryptStream,
  EncryptionKey,
  encryptBytes,
  encryptStream,
} from '../../../../core/base/files/index.ts';
import { newKey } from '../../../support/encryption.ts';

const BLOCK = 65_536;
const STORED_BLOCK = BLOCK + 32;
const key = newKey();

function outcome(file: Buffer, keyOf: () => EncryptionKey | undefined = () => key): string {
  try {
    decryptBytes(file, keyOf, 'file');
    return 'read';
  } catch (error) {
    return codeOf(error);
  }
}

function* piecesOf(bytes: Buffer, size: number): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

describe('a message', () => {
  it('is AES-256-GCM as documented', () => {
    const secret = randomBytes(32);
    const own = new EncryptionKey(secret, 'key');
    own.encrypt(Buffer.from('first'), Buffer.alloc(0));
    const message = own.encrypt(Buffer.from('reading'), Buffer.from('context'));
    const subkey = hkdfSync('sha256', secret, message.subarray(0, 12), 'lattice/v1/at-rest/data', 32);
    const nonce = Buffer.concat([message.subarray(12, 16), Buffer.alloc(8)]);
    const decipher = createDecipheriv('aes-256-gcm', Buffer.from(subkey), nonce);
    decipher.setAAD(Buffer.from('context')).setAuthTag(message.subarray(-16));
    expect(`${decipher.update(message.subarray(16, -16))}${decipher.final()}`).toBe('reading');
  });

  it('gets a new subkey after a gibibyte [full]', () => {
    const [own, plain, into] = [newKey(), Buffer.alloc(2 ** 24), Buffer.alloc(2 ** 24 + 32)];
    const salts = Array.from({ length: 65 }, () => {
      own.encryptInto(into, 0, plain, Buffer.alloc(0));
      return into.toString('hex', 0, 12);
    });
    expect(salts.lastIndexOf(salts[0]!)).toBe(63);
    expect(own.decrypt(into, Buffer.alloc(0))?.equals(plain)).toBe(true);
  });
});

describe('an encrypted file', () => {
  it.each([0, 1, 39, BLOCK - 1, BLOCK, BLOCK + 1, 2 * BLOCK])('returns %i bytes, whole or streamed', async (size) => {
    const plain = randomBytes(size);
    const streamed = await buffer(encryptStream(key, piecesOf(plain, 5_000)));
    expect(decryptBytes(streamed, () => key, 'file').equals(plain)).toBe(true);
    for (const file of [encryptBytes(key, plain), plain]) {
      for (const piece of [size > 100 ? 7_001 : 7, 3 * BLOCK]) {
        expect((await buffer(decryptStream(piecesOf(file, piece), () => key, 'file'))).equals(plain)).toBe(true);
      }
    }
  });

  it('reports any flipped bit after the magic as damage, never as a wrong key', () => {
    const file = encryptBytes(key, Buffer.from('some content'));
    for (let bit = 64; bit < file.length * 8; bit++) {
      const flipped = Buffer.from(file);
      flipped[bit >> 3]! ^= 1 << (bit & 7);
      expect(outcome(flipped), `bit ${bit}`).toBe('DATA_DAMAGED');
    }
  });

  it('detects blocks that are cut off, dropped, reordered, added or taken from another file', () => {
    const plain = randomBytes(3 * BLOCK);
    const [file, other] = [encryptBytes(key, plain), encryptBytes(key, plain)];
    const header = file.subarray(0, 40);
    const [a, b, c, end] = [...piecesOf(file.subarray(40), STORED_BLOCK)] as [Buffer, Buffer, Buffer, Buffer];
    expect(outcome(Buffer.concat([header, a, b, c, end]))).toBe('read');
    const foreign = other.subarray(40, 40 + STORED_BLOCK);
    const edits = [[], [a], [a, b, c], [a, c, end], [b, a, c, end], [foreign, b, c, end], [a, b, c, end, end]];
    for (const blocks of edits) expect(outcome(Buffer.concat([header, ...blocks]))).toBe('DATA_DAMAGED');
    for (const cut of [8, 39, 50, file.length - 1]) expect(outcome(file.subarray(0, cut))).toBe('DATA_DAMAGED');
  });

  it('distinguishes a wrong key, a missing key and a later version', () => {
    const file = encryptBytes(key, Buffer.from('content'));
    expect(outcome(file, newKey)).toBe('ENCRYPTION_KEY_WRONG');
    expect(outcome(file, () => undefined)).toBe('ENCRYPTION_KEY_MISSING');
    file.writeUInt32LE(2, 8);
    file.writeUInt32LE(crc32(file.subarray(0, 36)), 36);
    expect(outcome(file)).toBe('FORMAT_UNSUPPORTED');
  });
});

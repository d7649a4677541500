import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  encodeQuery,
  encodeResponse,
  parseQuery,
  parseResponse,
  siteName,
} from '../../../../core/net/site-discovery/packets.ts';

const site = siteName({ raw: Buffer.from('abc') });
const broker = { host: '192.168.1.200', port: 1883 };
const response = encodeResponse(site, 7, broker);

it('writes the bytes that flashed shims send and expect', () => {
  expect(site).toBe('ba7816bf8f01cfea414140de5dae2223._lattice._tcp.local');
  expect(encodeQuery(site, 7).toString('base64')).toBe(
    'AAcAAAABAAAAAAAAIGJhNzgxNmJmOGYwMWNmZWE0MTQxNDBkZTVkYWUyMjIzCF9sYXR0aWNlBF90Y3AFbG9jYWwAACEAAQ==',
  );
  expect(response.toString('base64')).toBe(
    'AAeEAAABAAEAAAABIGJhNzgxNmJmOGYwMWNmZWE0MTQxNDBkZTVkYWUyMjIzCF9sYXR0aWNlBF90Y3AFbG9jYWwAACEAASBiYTc4MTZiZjhmMDFjZmVhNDE0MTQwZGU1ZGFlMjIyMwhfbG' +
      'F0dGljZQRfdGNwBWxvY2FsAAAhAAEAAAAKACMAAAAAB1sVbGF0dGljZS0xOTItMTY4LTEtMjAwBWxvY2FsABVsYXR0aWNlLTE5Mi0xNjgtMS0yMDAFbG9jYWwAAAEAAQAAAAoABMCoAcg=',
  );
});

it('ignores a truncated response', () => {
  for (let length = 0; length < response.length; length++)
    expect(parseResponse(site, 7, response.subarray(0, length))).toBeUndefined();
});

it('reads a compressed name', () => {
  const at = encodeQuery(site, 7).length;
  const packet = Buffer.concat([
    response.subarray(0, at),
    Buffer.of(0xc0, 12),
    response.subarray(at + site.length + 2),
  ]);
  expect(parseResponse(site, 7, packet)).toEqual(broker);
});

it('ignores another site, another query, and its own kind of message', () => {
  const other = siteName({ raw: Buffer.from('other') });
  expect(parseQuery(other, encodeQuery(site, 7))).toBeUndefined();
  expect(parseQuery(site, response)).toBeUndefined();
  expect(parseResponse(other, 7, response)).toBeUndefined();
  expect(parseResponse(site, 8, response)).toBeUndefined();
  expect(parseResponse(site, 7, encodeQuery(site, 7))).toBeUndefined();
});

it('reads what it wrote', async () => {
  await fc.assert(
    fc.property(fc.nat(65_535), fc.ipV4(), fc.integer({ min: 1, max: 65_535 }), (id, host, port) => {
      expect(parseQuery(site, encodeQuery(site, id))).toBe(id);
      expect(parseResponse(site, id, encodeResponse(site, id, { host, port }))).toEqual({ host, port });
    }),
  );
});

it('gives an IPv4 address or nothing for a damaged packet', async () => {
  await fc.assert(
    fc.property(fc.nat(response.length), fc.uint8Array({ maxLength: 80, size: 'max' }), (length, rest) => {
      const packet = Buffer.concat([response.subarray(0, length), rest]);
      expect(parseQuery(site, packet)).toBeUndefined();
      expect((parseResponse(site, 7, packet) ?? broker).host).toMatch(/^\d+(\.\d+){3}$/);
    }),
    { numRuns: 2_000 },
  );
});

import { once } from 'node:events';
import { Socket } from 'node:net';
import { duplexPair } from 'node:stream';
import { connect } from 'node:tls';
import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { readHello, serverNameOf } from '../../../../core/net/tls/hello.ts';

async function helloOf(options: object): Promise<Buffer> {
  const [socket, peer] = duplexPair();
  const client = connect({ socket, ...options });
  const [hello] = await once(peer, 'data');
  client.destroy();
  return hello;
}

it('finds the name that a client asks for, however its hello is split', async () => {
  const clients = fc.record({
    servername: fc.option(fc.domain(), { nil: undefined }),
    maxVersion: fc.constantFrom('TLSv1.2', 'TLSv1.3'),
  });
  await fc.assert(
    fc.property(clients, fc.integer({ min: 2, max: 300 }), async (options, size) => {
      const hello = await helloOf(options);
      let pieces = 0;
      const piece = () => hello.subarray(size * pieces, size * ++pieces);
      const done = vi.fn();
      readHello({ socket: new Socket(), first: piece(), next: (take) => take(piece()) }, 60_000, done);
      expect(done.mock.calls).toEqual([[hello]]);
      expect(serverNameOf(hello)).toBe(options.servername);
    }),
    { numRuns: 20 },
  );
});

it('survives malformed bytes', async () => {
  const bytes = fc.uint8Array({ max: 3, maxLength: 2_000, size: 'max' });
  await fc.assert(fc.property(bytes, (hello) => void expect(() => serverNameOf(Buffer.from(hello))).not.toThrow()));
});

it('closes a connection whose hello stays incomplete', async () => {
  const [socket, done] = [new Socket(), vi.fn()];
  readHello({ socket, first: Buffer.from([0x16, 3]), next: () => {} }, 1, done);
  await once(socket, 'close');
  expect(done).not.toHaveBeenCalled();
});

import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { brotliCompressSync, gzipSync, zstdCompressSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { httpConnection } from '../../../../core/inputs/polling/http/client.ts';
import { httpRequest, httpStream, ResponseTooLarge, readBody } from '../../../../core/net/http/request.ts';
import { callUrl } from '../../../../gateway/features/notifications/channels/http.ts';

async function serve(server: Server): Promise<{ url: string; sockets: Socket[] }> {
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => {})));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`, sockets };
}

const answering = (text: string) => serve(createServer((socket) => socket.once('data', () => socket.write(text))));

it('refuses a body over the limit', async () => {
  const { url } = await answering('HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\n12345');
  expect(String((await httpRequest(url, { agent: false }, 5)).body)).toBe('12345');
  await expect(httpRequest(url, { agent: false }, 4)).rejects.toThrow(ResponseTooLarge);
});

it.each(['aborted', 'reset'])('does not take a body without a length for complete when it is %s', async (how) => {
  const { url, sockets } = await answering('HTTP/1.0 200 OK\r\n\r\n21');
  const stop = new AbortController();
  const body = readBody(await httpStream(url, { signal: stop.signal }), 100);
  if (how === 'aborted') stop.abort();
  else sockets[0]?.resetAndDestroy();
  await expect(body).rejects.toThrow();
});

it.each(['connection: upgrade\r\nupgrade: x\r\n', ''])(
  'rejects if the server switches protocols: %j',
  async (headers) => {
    const { url } = await answering(`HTTP/1.1 101 Switching Protocols\r\n${headers}\r\n`);
    await expect(httpStream(url, {})).rejects.toThrow('connection closed');
  },
);

it('sends nothing in the clear when HTTPS is required', async () => {
  const { url, sockets } = await answering('');
  await expect(httpStream(url, { protocol: 'https:', agent: false })).rejects.toThrow('not supported');
  expect(sockets).toEqual([]);
});

it("names a webhook's port that does not speak TLS", async () => {
  const { url } = await answering('HTTP/1.1 400 Bad Request\r\n\r\n');
  const call = callUrl(url.replace('http', 'https'), { body: 'warm' }, new AbortController().signal);
  await expect(call).rejects.toThrow('does not start with TLS');
});

it("sends a poll's headers as they were written, instead of the defaults", async () => {
  let sent: string[] = [];
  const { url } = await serve(
    createHttpServer((request, response) => {
      sent = request.rawHeaders;
      response.end('{"temperature":21}');
    }),
  );
  await httpConnection(systemClock).read({ url, headers: ['X-API-Key: k', 'User-Agent: barn'] });
  expect(sent).toEqual(expect.arrayContaining(['X-API-Key', 'k', 'User-Agent', 'barn']));
  expect(sent).not.toContain('Lattice');
});

it.each([
  ['gzip', gzipSync],
  ['br', brotliCompressSync],
  ['zstd', zstdCompressSync],
])('polls a response in %s', async (encoding, compress) => {
  const body = compress('{"temperature":21}');
  const { url } = await serve(
    createHttpServer((_request, response) => response.setHeader('content-encoding', encoding).end(body)),
  );
  expect((await httpConnection(systemClock).read({ url, headers: [] })).values).toEqual({ temperature: 21 });
});

it('does not blame the request for a response without readings', async () => {
  const { url } = await answering('HTTP/1.1 204 No Content\r\n\r\n');
  await expect(httpConnection(systemClock).read({ url, headers: [] })).rejects.toThrow(/^The payload is empty\.$/);
});

it('opens a new connection for each notification and each poll', async () => {
  const { url, sockets } = await serve(createHttpServer((_request, response) => response.end('{"temperature":21}')));
  for (let round = 0; round < 2; round++) {
    await callUrl(url, { body: 'warm' }, new AbortController().signal);
    await httpConnection(systemClock).read({ url, headers: [] });
  }
  expect(sockets).toHaveLength(4);
});

import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { httpRequest, httpStream, ResponseTooLarge, readBody } from '../../../../core/net/http/request.ts';
import { httpConnection } from '../../../../core/polling/http/client.ts';
import { systemClock } from '../../../../core/time/index.ts';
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

it('rejects if the server switches protocols', async () => {
  const { url } = await answering('HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n');
  await expect(httpStream(url, {})).rejects.toThrow('connection closed');
});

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

it('opens a new connection for each notification and each poll', async () => {
  const { url, sockets } = await serve(createHttpServer((_request, response) => response.end('{"temperature":21}')));
  for (let round = 0; round < 2; round++) {
    await callUrl(url, { body: 'warm' }, new AbortController().signal);
    await httpConnection(systemClock).read({ url, headers: [] });
  }
  expect(sockets).toHaveLength(4);
});

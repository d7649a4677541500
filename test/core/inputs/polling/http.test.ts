import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { POLLERS, type Poll, parsePolling } from '../../../../core/inputs/polling/index.ts';

async function serve(listener: RequestListener): Promise<{ url: string; requests: IncomingHttpHeaders[] }> {
  const requests: IncomingHttpHeaders[] = [];
  const server = createServer(listener).on('request', ({ headers }) => requests.push(headers));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

async function read(url: string, headers: string[] = [], clock = new VirtualClock()): Promise<Poll> {
  return (await POLLERS.http.open(clock)).read({ url, headers });
}

describe('polling a URL', () => {
  it('sends the login and headers, follows a redirect on the server, and normalizes the body', async () => {
    const { url, requests } = await serve((request, response) => {
      if (request.url === '/old') response.writeHead(302, { location: '/new?a=1' }).end();
      else response.end('{"air":{"level":"4"},"temperature":{"value":212,"unit":"°F"}}');
    });
    const { values } = await read(`${url.replace('//', '//ad%40min:p%25:w@')}/old`, ['X-Key: a:b']);
    expect(values).toEqual({ 'air.level': 4, temperature: 100 });
    expect(requests[1]).toMatchObject({ authorization: `Basic ${btoa('ad@min:p%:w')}`, 'x-key': 'a:b' });
  });

  it('does not follow a redirect to another server', async () => {
    const other = await serve((_, response) => response.end('{"level":1}'));
    const { url } = await serve((_, response) => response.writeHead(307, { location: `${other.url}/?key=1` }).end());
    await expect(read(url, ['X-Key: secret'])).rejects.toThrow(`redirects to another, ${other.url};`);
    expect(other.requests).toEqual([]);
  });

  it.each<[string, number, Record<string, string>, string | Buffer]>([
    ['401 Unauthorized', 401, {}, '{"level":1}'],
    ['more than 3 times', 302, { location: '/' }, ''],
    ['HTML or XML', 200, {}, '\n<html lang=en>'],
    ['empty', 204, {}, ''],
    ['no metrics', 200, {}, '{}'],
    ['over 64 KiB', 200, { 'content-encoding': 'gzip' }, gzipSync(' '.repeat(1e6))],
  ])('fails with "%s"', async (reason, status, headers, body) => {
    const { url } = await serve((_, response) => response.writeHead(status, headers).end(body));
    await expect(read(url)).rejects.toThrow(reason);
  });

  it('gives up on a body that does not end', async () => {
    const clock = new VirtualClock();
    const { url } = await serve((_, response) => response.write('{"level":', () => clock.advance(10_000)));
    await expect(read(url, [], clock)).rejects.toThrow('within 10 s');
  });

  it('keeps secrets out of the source, and out of the reasons for refusing settings', () => {
    const url = 'https://me:secret@example.com/api/0123456789abcdef01234567/now?key=secret#secret';
    expect(POLLERS.http.sourceOf({ url, headers: [] })).toBe('https://example.com/api/…/now?…');
    for (const settings of [{ url: 'file:///secret' }, { url, headers: ['secret'] }, { url, headers: ['a: secret\n'] }])
      expect(() => parsePolling({ kind: 'http', everyMs: 1_000, settings })).toThrow(/^(?!.*secret).*must be like/);
  });
});

import { once } from 'node:events';
import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { ask, PASSWORD, startEmbedded, type TestServer, USERNAME } from '../servers.ts';

/*
 * Plain writes bypass the HTTP server, unless they have an unknown header. Both paths must respond alike, however the bytes are
 * split and whatever follows on the connection.
 */
const SLOW = 'x-slow: 1\r\n';
const authorization = (password = PASSWORD): string =>
  `authorization: Basic ${Buffer.from(`${USERNAME}:${password}`).toString('base64')}\r\n`;

let server: TestServer;
beforeAll(async () => {
  server = await startEmbedded({ database: 'db', limits: { bodyBytesMax: 300_000 } });
});
afterAll(() => server.stop());

const write = (body: string, { path = '/write?db=db', headers = authorization() } = {}): string =>
  `POST ${path} HTTP/1.1\r\nhost: store\r\n${headers}content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;

/** Sends the requests in pieces over one connection. Resolves with each response's status line and body. */
async function answersTo(requests: readonly string[], pieces: () => number): Promise<string[]> {
  const { hostname, port } = new URL(server.url);
  const socket = connect(Number(port), hostname);
  await once(socket, 'connect');
  const bytes = Buffer.from(requests.join(''));
  const answers: string[] = [];
  let received = Buffer.alloc(0);
  const all = Promise.withResolvers<void>();
  socket.on('data', (chunk: Buffer) => {
    received = Buffer.concat([received, chunk]);
    for (;;) {
      const end = received.indexOf('\r\n\r\n');
      if (end < 0) return;
      const head = received.toString('latin1', 0, end);
      const length = Number(/content-length: (\d+)/i.exec(head)?.[1] ?? 0);
      if (received.length < end + 4 + length) return;
      const body = received.toString('utf8', end + 4, end + 4 + length);
      received = received.subarray(end + 4 + length);
      expect(head).toMatch(/x-influxdb-version: 1\.8/i);
      expect(head).toMatch(/\r\ndate: \w{3}, /i);
      answers.push(`${head.slice(0, head.indexOf('\r\n'))} ${body}`);
      if (answers.length === requests.length) all.resolve();
    }
  });
  socket.on('close', () => all.resolve());
  for (let at = 0; at < bytes.length && !socket.destroyed;) {
    const length = pieces();
    socket.write(bytes.subarray(at, at + length));
    at += length;
    await new Promise((resolve) => setImmediate(resolve));
  }
  await all.promise;
  socket.destroy();
  return answers;
}

const CASES: Record<string, string> = {
  'a point': write('m v=1 1'),
  'nothing at all': write(''),
  'a bad line': write('m v=1 2\nbröken\n'),
  'another type': write('m v="ü" 3'),
  'another unit': write('m v=1 4', { path: '/write?db=db&precision=ms' }),
  'no unit': write('m v=1 4', { path: '/write?db=db&precision=days' }),
  'no database': write('m v=1 4', { path: '/write?db=none' }),
  'no policy': write('m v=1 4', { path: '/write?db=db&rp=none' }),
  'a long body': write(Array.from({ length: 5_000 }, (_, at) => `n,s=${at % 9} v=${at} ${at}`).join('\n')),
  'a question': `GET /ping HTTP/1.1\r\nhost: store\r\n\r\n`,
};

describe('a write that bypasses the HTTP server gets the same response', () => {
  it.each(Object.keys(CASES))('%s', async (name) => {
    const request = CASES[name] as string;
    const slow = request.replace('host: store\r\n', `host: store\r\n${SLOW}`);
    const [there] = await answersTo([slow], () => 1_000_000);
    expect(there).toMatch(/^HTTP\/1\.1 \d{3} /);
    expect(await answersTo([request], () => 1_000_000)).toEqual([there]);
    const random = seededRandom(name);
    expect(await answersTo([request, request], () => 1 + random.below(request.length))).toEqual([there, there]);
  });

  it('whatever comes before and after on the connection', async () => {
    const random = seededRandom('mixed');
    const names = Object.keys(CASES);
    const requests = Array.from({ length: 12 }, () => CASES[names[random.below(names.length)] as string] as string);
    const slow = requests.map((request) => request.replace('host: store\r\n', `host: store\r\n${SLOW}`));
    const expected = await answersTo(slow, () => 1_000_000);
    expect(expected).toHaveLength(12);
    for (const largest of [2_000, 100_000]) {
      expect(await answersTo(requests, () => 1 + random.below(largest))).toEqual(expected);
    }
  });
});

it('refuses a wrong password, and a body that is too long, before it is sent', async () => {
  const [refused] = await answersTo([write('m v=1 1', { headers: authorization('wrong') })], () => 10_000);
  expect(refused).toContain('401');
  const head = write('m v=1 1').replace('content-length: 7', 'content-length: 300001');
  expect((await answersTo([head.slice(0, -7)], () => 10_000))[0]).toContain('413');
});

it('closes a connection as soon as its sender does, but not before the last response', async () => {
  const { hostname, port } = new URL(server.url);
  for (const request of ['', write('m v=1 1')]) {
    // Half-close the connection, and wait for the server to close its side.
    const socket = connect({ port: Number(port), host: hostname, allowHalfOpen: true });
    const ended = once(socket, 'end');
    let answer = '';
    socket.on('data', (chunk: Buffer) => {
      answer += chunk.toString();
    });
    socket.end(request);
    await ended;
    expect(answer).toMatch(request === '' ? /^$/ : /^HTTP\/1\.1 204 /);
  }
});

it('keeps what was written', async () => {
  const { text } = await ask(server.url, { q: 'SELECT count(v) FROM n', db: 'db' });
  expect(JSON.parse(text).results[0].series[0].values[0][1]).toBe(5_000);
});

it('counts a wrong password once', async () => {
  // Ten login attempts are allowed. If both the fast path and the HTTP server counted them, these seven would be fourteen.
  const wrong = (await startEmbedded({ database: 'db' })) as TestServer;
  const usual = server;
  server = wrong;
  try {
    for (let guess = 0; guess < 7; guess++) {
      const request = write('m v=1 1', { headers: authorization(`guess ${guess}`) });
      expect((await answersTo([request], () => 10_000))[0]).toContain('401');
    }
    expect((await answersTo([write('m v=1 1')], () => 10_000))[0]).toContain('204');
  } finally {
    server = usual;
    await wrong.stop();
  }
});

import { connect as connectTcp } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { issuedPassword, urlToken } from '../../../core/auth/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { openLog } from '../../../core/base/wal/index.ts';
import { siteCertificates } from '../../support/certificates.ts';
import { eventually } from '../../support/eventually.ts';
import { FailingDisk } from '../../support/failing-disk.ts';
import { accountWriter } from '../support/accounts.ts';
import { connect, SITE_KEY, startBroker } from '../support/harness.ts';
import { addUploader, exchange, getOf } from '../support/uploads.ts';

const postOf = (token: string, body: string | Buffer, header = ''): Buffer =>
  Buffer.concat(
    [`POST /in/${token} HTTP/1.1\r\n${header}Content-Length: ${body.length}\r\n\r\n`, body].map((each) =>
      Buffer.from(each),
    ),
  );

it('takes the malformed requests that stations send', async () => {
  const { port } = await startBroker();
  const token = await addUploader(port, 'roof', 'wunderground');
  const subscriber = await connect(port);
  await subscriber.mqtt.subscribeAsync('mesh/v1/home/roof/state');
  const targets = [
    `in/${token}?tempf=32`,
    `//in/${token}/?tempf=32`,
    `/in/${token}tempf=32&PASSKEY=k`,
    `/in/${token}/tempf=32`,
    `/in/${token}??tempf=32&softwaretype=Easy Weather`,
    `http://hub/in/${token}&tempf=32`,
    `/weatherstation/updateweatherstation.php?ID=roof&PASSWORD=${token}&tempf=32`,
    `/weatherstation/updateweatherstation.phpID=roof&PASSWORD=${token}&tempf=32`,
  ];
  for (const target of targets)
    expect(await exchange(port, `GET ${target} HTTP/1.0\nAccept: */*\n\n`), target).toMatch(
      /^HTTP\/1.1 200.*\r\n\r\nsuccess\n$/s,
    );
  // A client that sends its line in pieces, and closes its side at once.
  const socket = connectTcp(port, '127.0.0.1');
  await new Promise((resolve) => socket.write('GE', resolve));
  const response = exchange(socket, getOf(token, 'tempf=32').slice(2));
  socket.end();
  expect(await response).toContain('success');
  await eventually(() => expect(subscriber.payloads()).toEqual(Array(9).fill('{"temperature":0}')));
});

it('accepts a token only for its own device and its URL, and throttles guesses', async () => {
  const { port, log } = await startBroker();
  expect(await exchange(port, getOf('0'.repeat(32)))).toBe('');
  const [token, other] = [await addUploader(port, 'a'), await addUploader(port, 'b')];
  await (await accountWriter(port))('plain', { issue: 5 });
  const wrong = ['', other.slice(0, 8) + token.slice(8), urlToken('plain', issuedPassword(SITE_KEY, 'plain', 5))];
  for (const each of wrong) expect(await exchange(port, getOf(each))).toMatch(/^HTTP\/1.1 401/);
  await expect(connect(port, { username: 'a', password: token })).rejects.toThrow();
  const guesses = Array.from({ length: 12 }, (_, at) =>
    exchange(port, getOf(token.slice(0, 8) + String(at).padStart(24, '0'))),
  );
  expect((await Promise.all(guesses)).join()).toContain('AUTH_THROTTLED');
  // Telegraf would drop its batch on a 429.
  const writes = Array.from({ length: 12 }, (_, at) =>
    exchange(port, `POST /write?p=${other.slice(0, 8)}${at} HTTP/1.1\r\n\r\n`),
  );
  expect((await Promise.all(writes)).find((each) => each.includes('AUTH_THROTTLED'))).toMatch(/^HTTP\/1.1 503/);
  expect(await exchange(port, getOf(token))).toMatch(/^HTTP\/1.1 200/);
  expect(JSON.stringify(log)).not.toContain(token.slice(8));
});

it('limits size and time', async () => {
  const { port } = await startBroker({ limits: { packetBytesMax: 4_096, connectTimeoutMs: 300 } });
  const token = await addUploader(port, 'a');
  const lines = 'a t=1\n'.repeat(1_000);
  const gzip = 'Content-Encoding: gzip\r\n';
  const requests = [
    [postOf(token, gzipSync('a t=1'), gzip), 204],
    [postOf(token, 'a t=1', gzip), 400],
    [postOf(token, lines), 413],
    [postOf(token, gzipSync(lines), gzip), 413],
    [`POST /in/${token} HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n${lines.length.toString(16)}\r\n${lines}`, 413],
    [`DELETE /in/${token} HTTP/1.1\r\n\r\n`, 405],
    [getOf(token, 'x'.repeat(20_000)), 431],
  ] as const;
  for (const [request, status] of requests) expect((await exchange(port, request)).slice(9, 12)).toBe(String(status));
  expect(await exchange(port, `GET /in/${token}?t=1 HTTP/1.1\r\n`)).toBe('');
});

it('responds with 503 while the journal cannot be written', async () => {
  const disk = new FailingDisk();
  const { port, dataDir } = await startBroker(
    {},
    { openJournal: (options) => openLog(options, { clock: systemClock, fs: disk.fs }) },
  );
  const token = await addUploader(port, 'a');
  disk.breaks('ENOSPC');
  const response = await exchange(port, getOf(token));
  disk.works();
  expect(response).toMatch(/^HTTP\/1.1 503.*DISK_FULL/s);
  expect(response).not.toContain(dataDir);
});

it('serves HTTPS beside MQTT over TLS, and refuses plaintext if TLS is required', async () => {
  const { siteDir, ca } = await siteCertificates();
  const plain = await startBroker();
  const token = await addUploader(plain.port, 'a');
  await plain.stop();
  const { port } = await startBroker({ tls: { siteDir, required: true } }, {}, plain.dataDir);
  const subscriber = await connect(port, { protocol: 'mqtts', ca });
  await subscriber.mqtt.subscribeAsync('mesh/v1/home/a/state');
  expect(await exchange(port, getOf(token, 't=1'))).toMatch(/^HTTP\/1.1 426.*TLS_REQUIRED/s);
  expect(await exchange(connectTls(port, '127.0.0.1', { ca }), getOf(token, 't=2'))).toMatch(/^HTTP\/1.1 200/);
  await eventually(() => expect(subscriber.payloads()).toEqual(['{"t":2}']));
});

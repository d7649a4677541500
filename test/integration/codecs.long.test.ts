import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { logIn } from '../dashboards/support/session.ts';
import { eventually } from '../support/eventually.ts';
import { type TestNode, TestSite } from '../support/in-process/index.ts';
import { lattice } from '../support/mesh.ts';
import { settled } from './delivery.ts';

const LEVEL = 'function decodeUplink({ bytes }) {\n  return { data: { level: bytes[1] } };\n}\n';
const FAILING = LEVEL.replace('bytes[1]', 'bytes.first.second');
const UPLINKS = 'v3/farm@ttn/devices/+/up';

let site: TestSite;
let node: TestNode;

beforeAll(async () => {
  site = await TestSite.start();
  node = site.node;
});
afterAll(() => site.destroy());

function file(content: string | Buffer, name = 'decoder.js'): string {
  writeFileSync(join(node.dataDir, name), content);
  return join(node.dataDir, name);
}

const frame = (level: number): Buffer => Buffer.from([0xff, level]);
const uplink = (level: number): string =>
  JSON.stringify({
    end_device_ids: { device_id: 'row-1' },
    uplink_message: { f_port: 2, frm_payload: frame(level).toString('base64') },
  });

async function publish(topic: string, payloads: (string | Buffer)[], at = node): Promise<void> {
  const { username, password } = at.endpoints;
  const { host, port } = at.broker(0);
  const client = await connectAsync({ host, port, username, password, reconnectPeriod: 0 });
  for (const payload of payloads) await client.publishAsync(topic, payload, { qos: 1 });
  await client.endAsync();
}

async function levels(device: string): Promise<{ atMs: number; level: unknown }[]> {
  const { store, username: u, password: p } = node.endpoints;
  const q = `SELECT level FROM reading WHERE device='${device}'`;
  const query = new URLSearchParams({ u, p, db: store.db, epoch: 'ms', q });
  const { results } = JSON.parse(await (await fetch(`${store.url}/query?${query}`)).text());
  return (results[0].series?.[0].values ?? []).map(([atMs, level]: [number, unknown]) => ({ atMs, level }));
}

const letters = async (): Promise<{ atMs: number; reason: string; topic: string }[]> =>
  (await node.json('dead-letter list')).flatMap((page: { letters: unknown[] }) => page.letters);
const previewed = ({ previews }: { previews: { result: { devices: { fields: { level: number } }[] } }[] }) =>
  previews.map(({ result }) => result.devices[0]?.fields.level);

test.each([
  ['a byte order mark and CRLF', Buffer.from(`\ufeff${LEVEL.replaceAll('\n', '\r\n')}`)],
  ['UTF-16', Buffer.from(`\ufeff${LEVEL}`, 'utf16le')],
])('decodes a frame without a site, by a file with %s', async (_, content) => {
  const args = ['--hex', '--codec', file(content), '--json', '--data', join(node.dataDir, 'none')];
  const { stdout } = await lattice('decode', 'tank/frame', '0x41 0x42', ...args);
  expect(JSON.parse(stdout).devices).toMatchObject([{ fields: { level: 0x42 } }]);
});

test('names the limit that a decoded frame exceeds, and blames no earlier message', async () => {
  const codec = file(Buffer.from('function decodeUplink() { for (;;) JSON.stringify([1]); }'));
  const args = ['--hex', '--codec', codec, '--data', join(node.dataDir, 'none')];
  const { stdout } = await lattice('decode', 'tank/frame', '41', ...args);
  expect(stdout).toMatch(/exceeds 250000 steps|runs for over 1000 ms/);
  expect(stdout).not.toContain('earlier');
});

test('previews the last binary messages of an unread topic, and a sample that leaves the rule alone', async () => {
  const { username, password } = await node.json('device add silo --publish silo/#');
  const client = await connectAsync({ ...node.broker(0), username, password, reconnectPeriod: 0 });
  for (const level of [1, 2, 3]) await client.publishAsync('silo/frame', frame(level), { qos: 1 });
  await client.endAsync();
  expect(await node.cli('input list')).toContain('(hex) ff03');
  const add = (...more: string[]) => node.json('input add silo/frame --dry-run --codec', file(LEVEL), ...more);
  expect(previewed(await add())).toEqual([3, 2, 1]);
  const sampled = await add('--sample', '4142', '--hex');
  expect(sampled.rule).toEqual((await add()).rule);
  expect(previewed(sampled)).toEqual([0x42]);
  const unseen = await node.json('input add new/frame --device new --dry-run --sample 4142 --hex --codec', file(LEVEL));
  expect([unseen.rule.encoding, previewed(unseen)]).toEqual([undefined, [0x42]]);
});

test('keeps the messages of a failing codec, and stores them at their own time after a fix', async () => {
  await node.cli('input add tank/frame --device tank --codec', file(FAILING));
  await node.cli(`input add ${UPLINKS} --codec`, file(FAILING));
  await publish('tank/frame', [frame(7), frame(8)]);
  await publish(UPLINKS.replace('+', 'row-1'), [uplink(9)]);
  await settled(async () => expect(await letters()).toHaveLength(3));
  const times = (await letters()).map(({ atMs }) => Math.floor(atMs));
  expect(await node.cli('dead-letter list')).toMatch(/CODEC_FAILED.*decoder\.js\D+2.*\(hex\) ff07/);
  await node.cli('input remove tank/frame');
  expect((await lattice('dead-letter', 'replay', '--all', '--data', node.dataDir)).stdout).toContain('No rule reads');
  await site.clock.advance(2_000);
  expect(previewed(await node.json(`input add ${UPLINKS} --codec`, file(LEVEL)))).toEqual([9]);
  const ofOthers = UPLINKS.replace('+', 'soil-{n}');
  expect(previewed(await node.json(`input add ${ofOthers} --dry-run --codec`, file(LEVEL)))).toEqual([]);
  expect(previewed(await node.json('input add tank/frame --device tank --codec', file(LEVEL)))).toEqual([8, 7]);
  expect(await node.json('dead-letter replay --all')).toMatchObject({ stored: 3 });
  const expected = [7, 8, 9].map((level, at) => ({ level, atMs: times[at] }));
  await settled(async () => expect([...(await levels('tank')), ...(await levels('row-1'))]).toEqual(expected));
  expect((await node.json('decode tank/frame ff05 --hex')).devices).toMatchObject([{ fields: { level: 5 } }]);
});

test('counts what a replay stores, if a letter is a duplicate or has several readings', async () => {
  const before = (await node.json('status')).delivery.counts;
  const several =
    'const decodeUplink = () => ({ readings: ["x", "y", "z"].map((device) => ({ device, data: { level: 1 } })) });';
  for (const [rule, topic, payloads, fixed, stored] of [
    [UPLINKS, UPLINKS.replace('+', 'row-2'), [uplink(5), uplink(5)], LEVEL, 1],
    ['{device}/many', 'hub/many', [frame(1)], several, 4],
  ] as const) {
    await node.cli(`input add ${rule} --codec`, file(FAILING));
    await publish(topic, [...payloads]);
    await settled(async () => expect(await letters()).toHaveLength(payloads.length));
    await node.cli(`input add ${rule} --codec`, file(fixed));
    await node.cli('dead-letter replay --all');
    await settled(async () => expect((await node.json('status')).delivery.counts.stored).toBe(before.stored + stored));
  }
});

test("leaves zigbee2mqtt's devices to it under a rule for every topic of two levels", async () => {
  await node.cli('input add {device}/{metric} --format value --sample 4');
  await publish('zigbee2mqtt/freezer', ['{"level":3}']);
  await publish('boiler/level', ['4']);
  await settled(async () =>
    expect([await levels('freezer'), await levels('boiler')]).toMatchObject([[{ level: 3 }], [{ level: 4 }]]),
  );
  expect((await node.json('decode zigbee2mqtt/freezer {"level":3}')).devices).toMatchObject([{ device: 'freezer' }]);
  await node.cli('input remove {device}/{metric}');
});

test("stores other devices' readings while a codec loops", async () => {
  await node.cli('input add stuck/frame --device stuck --codec', file('function decodeUplink() { for (;;); }'));
  await publish('stuck/frame', [1, 2, 3].map(frame));
  await publish('tank/frame', [frame(10)]);
  await settled(async () => expect((await levels('tank')).at(-1)?.level).toBe(10));
  await settled(async () => expect(await letters()).toMatchObject(Array(3).fill({ topic: 'stuck/frame' })));
});

test('takes a codec of 512 KiB through the console, and shows it only to operators', async () => {
  const codec = `${LEVEL}// secret "ü"`.padEnd(512 * 1_024 - 1, '"ü"').concat('\n');
  const [ada, bob] = await Promise.all(
    ['operator', 'reader'].map(async (role) => {
      const { password } = await node.json(`user add an-${role} --role ${role}`);
      return eventually(() => logIn(node, { username: `an-${role}`, password }));
    }),
  );
  const rule = { topic: 'big/frame', device: 'big', codec, file: 'big.js' };
  const source = `sha256:${createHash('sha256').update(codec).digest('hex')}`;
  expect((await ada!.send('POST', '/api/gateway/inputs/add', { rule })).body).toMatchObject({
    rule: { codec: source },
  });
  expect((await node.cli('input source big/frame')) === codec).toBe(true);
  expect((await bob!.send('GET', '/api/gateway/inputs/sources')).body.code).toBe('OPERATOR_REQUIRED');
  const audit = (await ada!.send('GET', '/api/gateway/v1/coordination/ledger')).body;
  for (const text of [audit, await node.cli('input list --json')]) {
    expect(text).toMatch(new RegExp(`${source}.*big\\.js|big\\.js.*${source}`, 's'));
    expect(text).not.toContain('secret "');
    expect(text.length).toBeLessThan(100_000);
  }
});

test('keeps a codec across a restart, and gives it and its changes to a node that joins', async () => {
  await node.interrupt();
  await node.up();
  const second = await site.addNode();
  await publish('big/frame', [frame(1)], second);
  await settled(async () => expect(await levels('big')).toMatchObject([{ level: 1 }]));
  const doubled = LEVEL.replace('bytes[1]', '2 * bytes[1]').padEnd(400_000);
  const added = await second.json('input add big/frame --codec', file(doubled));
  expect(added.unreachable).toEqual([]);
  expect(previewed(added)).toEqual([2]);
  await settled(async () => {
    await publish('big/frame', [frame(2)]);
    expect((await levels('big')).at(-1)?.level).toBe(4);
  });
});

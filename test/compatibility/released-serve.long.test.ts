import { readFileSync, rmSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { keyPinOf, peerKeyPin } from '../../core/net/links/index.ts';
import { scratchFolder } from '../core/base/wal/support.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { lattice, type TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { sweep } from '../support/tier.ts';
import { Outputs } from './outputs.ts';
import { backupOf, extractData, fixturePath, releases } from './releases.ts';
import { isRemoved } from './removed.ts';
import { command, connectTo } from './scenario.ts';
import {
  HISTORY,
  HISTORY_START_MS,
  HOUR_MS,
  prepareNode,
  publishAs,
  recordedSite,
  rows,
  startNode,
} from './serve-scenario.ts';

const FIXTURES = ['serve.tar.gz', 'serve-encrypted.tar.gz', 'site.backup'] as const;
const CASES = FIXTURES.flatMap((file) => releases(file).map((release) => [file, release] as const));
const FEW = CASES.filter(([file, release]) => file === 'serve.tar.gz' || release === releases(file).at(-1));

describe.each(sweep(FEW, CASES))('%s of %s under lattice serve', (file, release) => {
  const site = recordedSite(release, file === 'site.backup' ? 'serve.tar.gz' : file);
  let node: TestMesh;
  let keyFolder: string;

  beforeAll(async () => {
    const isEncrypted = file === 'serve-encrypted.tar.gz';
    // An encrypted node runs as a separate process, since an encryption key applies to the whole process.
    node = await (isEncrypted ? prepareNode() : TestNode.prepare());
    if (file !== 'site.backup') extractData(release, node.dataDir, file);
    else expect(await lattice('restore', backupOf(release, file), '--data', node.dataDir)).toMatchObject({ code: 0 });
    keyFolder = await startNode(node, isEncrypted);
  });
  afterAll(async () => {
    await node.destroy();
    rmSync(keyFolder, { recursive: true });
  });

  const output = (line: string) => patiently(() => command(node, ...line.split(' ')));
  const expectRows = (query: string, expected: unknown[][]) =>
    eventually(async () => expect(await rows(node, query)).toEqual(expected), 60_000, 200);

  it('has every acknowledged reading once, and a balanced status', async () => {
    const history = HISTORY.map(({ ts, temperature }) => [ts, temperature]);
    await expectRows(`SELECT temperature FROM reading WHERE device = 'freezer'`, history);
    await expectRows(`SELECT count(temperature) FROM reading WHERE device = 'cellar'`, [[0, HISTORY.length]]);
    // The backup was made before the meter published.
    const sent = Array.from({ length: file === 'site.backup' ? 0 : site.acknowledged }, (_, v) => [
      expect.any(Number),
      v,
    ]);
    await expectRows(`SELECT v FROM reading WHERE device = 'meter'`, sent);
    await output('status');
  });

  it('has the rollups', () =>
    expectRows(
      `SELECT temperature_sum, temperature_count FROM "1h".reading WHERE device = 'freezer'`,
      [-225, -189, -153].map((sum, hour) => [HISTORY_START_MS + hour * HOUR_MS, sum, 6]),
    ));

  it('accepts the valid passwords and refuses the revoked ones', async () => {
    const connack = ([username, password]: [string, string]) =>
      connectTo(node, { username, password }).then(
        ({ client }) => client.endAsync().then(() => 'accepted'),
        (error) => error.code,
      );
    for (const login of Object.entries(site.passwords)) expect(await connack(login), login[0]).toBe('accepted');
    for (const login of Object.entries(site.revoked)) expect(await connack(login), login[0]).toBe(4);
  });

  it('has the alert rule, the label, the key and the audit log', async () => {
    expect(await output('alert list')).toMatchObject([{ rules: [{ name: 'thaw' }] }]);
    expect(await output('device show freezer')).toMatchObject([{ label: 'Tiefkühler', location: 'Cold room' }]);
    expect(await output('kv get app/ --prefix')).toMatchObject([{ keyValues: [{ value: 'Küche' }] }]);
    const before = site.outputs['audit list']!;
    expect((await output('audit list')).slice(0, before.length)).toEqual(before);
  });

  it('converts a value by the unit that the device declared', async () => {
    await publishAs(node, site, 'boiler', [['homie/boiler/tank/temperature', '32']]);
    const celsius = [100, 0].map((value) => [expect.any(Number), value]);
    await expectRows(`SELECT "tank.temperature" FROM reading WHERE device = 'boiler'`, celsius);
  });

  if (file === 'site.backup') return;
  it("keeps the server's TLS key", async () => {
    const released = await scratchFolder();
    extractData(release, released, file);
    const path = join(released, 'node', 'server.pem');
    const pem =
      file === 'serve.tar.gz'
        ? readFileSync(path, 'utf8')
        : (await lattice('encryption', 'decrypt', path, '--encryption-key-file', join(keyFolder, 'key'))).stdout;
    const { username, password, ca } = node.endpoints;
    const { client } = await connectTo(node, { protocol: 'mqtts', username, password, ca: ca! });
    const pin = peerKeyPin(client.stream as Socket);
    await client.endAsync();
    expect(pin).toBe(keyPinOf(pem));
  });

  if (file !== 'serve.tar.gz') return;
  it('keeps the JSON fields and topics', async () => {
    const released: string[] = JSON.parse(readFileSync(fixturePath(release, 'outputs.json'), 'utf8'));
    const outputs = new Outputs(node);
    const missing = () => released.filter((line) => !outputs.lines.has(line) && !isRemoved(line));
    const stop = await outputs.listen(site);
    await patiently(
      async () => {
        await outputs.sample((source) => missing().some((line) => line.startsWith(source)));
        expect(missing()).toEqual([]);
      },
      60_000,
      500,
    ).finally(stop);
  });
});

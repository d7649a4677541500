import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { json, kill, storedLevels } from '../server/served-node.ts';
import { filesWith } from '../support/encryption.ts';
import { eventually } from '../support/eventually.ts';
import { lattice, run } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';
import { KillableNode } from './killable-node.ts';

type Added = { url: string; token: string; settings: string };

/** Texts that occur only in the HTTP server and in each parser. */
const MARKERS = [
  'insecureHTTPParser',
  'not JSON, a form',
  'A station sends a form',
  'sensordatavalues',
  'not Protobuf',
];
const hookOf = (file: string): string => `
  import { appendFileSync } from 'node:fs';
  import { registerHooks } from 'node:module';
  registerHooks({ load(url, context, next) {
    const loaded = next(url, context);
    const source = Buffer.from(loaded.source ?? '');
    for (const text of ${JSON.stringify(MARKERS)}) if (source.includes(text)) appendFileSync(${JSON.stringify(file)}, text + '\\n');
    return loaded;
  } });`;

async function curl(...args: string[]): Promise<string> {
  return (await run('curl', ['-s', '--noproxy', '*', '-w', '%{http_code}', ...args])).stdout;
}

describeWithPeers('HTTP uploads to `lattice serve`', ['curl'], () => {
  let node: KillableNode;
  let logger: Added;
  const tokens: string[] = [];
  const loadedFile = (): string => `${node.dataDir}.loaded`;
  const loaded = (): string[] => readFileSync(loadedFile(), 'utf8').split('\n').filter(Boolean).sort();
  const noted = (added: Added): Added => {
    tokens.push(added.token);
    return added;
  };
  const post = async (path: string, body: object): Promise<Added> => {
    const { gateways, username, password } = node.endpoints;
    const headers = { authorization: basicAuthHeader(username, password), 'content-type': 'application/json' };
    const response = await fetch(`${gateways[0]?.http}/devices/home/${path}`, {
      method: 'POST',
      headers,
      body: JSON.stringify(body),
    });
    return noted((await response.json()) as Added);
  };
  const expectStored = (device: string, field: string, value: number) =>
    eventually(async () => {
      const [series] = await queryStore(node.endpoints, `SELECT "${field}" FROM reading WHERE device = '${device}'`);
      expect(series?.values.map(([, stored]) => stored)).toEqual([value]);
    });

  beforeAll(async () => {
    node = await KillableNode.prepare();
    writeFileSync(loadedFile(), '');
    node.env = { NODE_OPTIONS: `--import=data:text/javascript;base64,${btoa(hookOf(loadedFile()))}` };
    await node.spawn();
    node.env = {};
  });
  afterAll(async () => {
    await node.destroy();
    rmSync(loadedFile());
  });

  it('loads the server with the first request, and only the parser that it needs', async () => {
    await curl(`http://127.0.0.1:${node.broker(0).port}/`);
    logger = noted(await json<Added>(node, 'device add logger --kind http'));
    expect(loaded()).toEqual([]);
    expect((await run('sh', ['-c', `${logger.settings} -s --noproxy '*'`])).stdout).toBe('ok\n');
    expect(loaded()).toEqual(MARKERS.slice(0, 2).sort());
    await expectStored('logger', 'temperature', 21.5);
  });

  it('stores each kind under its device', async () => {
    const kinds = ['ecowitt', 'sensor.community', 'ttn-webhook', 'chirpstack-webhook'];
    const [station, dust, ttn, chirp] = await Promise.all(kinds.map((kind, at) => post(`k${at}`, { kind })));
    const uplink = { end_device_ids: { device_id: 'north' }, uplink_message: { decoded_payload: { temperature: 3 } } };
    const requests = [
      ['-d', 'PASSKEY=F00DFACE0123&dateutc=now&tempf=50', `${station?.url}`],
      ['-d', '{"sensordatavalues":[{"value_type":"SDS_P2","value":"6.5"}]}', `${dust?.url}`],
      ['-d', '{"sensordatavalues":[{"value_type":"PMS_P2","value":"7.5"}]}', `${dust?.url}`],
      ['-d', JSON.stringify(uplink), `${ttn?.url}/uplink`],
      ['-d', '{"deviceInfo":{"devEui":"0102030405060708"},"object":{"temperature":4}}', `${chirp?.url}?event=up`],
    ];
    for (const request of requests) expect(await curl(...request)).toMatch(/200$/);
    await expectStored('k0', 'temperature', 10);
    await expectStored('k1', 'pm25', 6.5);
    await expectStored('k1', 'PMS.pm25', 7.5);
    await expectStored('k2.north', 'temperature', 3);
    await expectStored('k3.0102030405060708', 'temperature', 4);
  });

  it('names the cause of a refusal, also to operators', async () => {
    expect(await curl('-d', '{"level":', logger.url)).toMatch(/Invalid JSON.*400$/s);
    const { gateways, username, password } = node.endpoints;
    const url = `${gateways[0]?.http}/devices/home/logger/rejections`;
    expect(await curl('-u', `${username}:${password}`, url)).toContain('Invalid JSON');
    const { stdout, stderr } = await lattice('trace', 'logger', '--timeout', '1s', '--data', node.dataDir);
    expect(stdout + stderr).toContain('It sends HTTP requests, and last connected');
  });

  it('keeps every format through a SIGKILL right after the response', async () => {
    const requests = [
      ['-d', `{"level":1,"url":"${logger.url}"}`, logger.url],
      ['-d', 'level=2', '-H', 'Content-Type: application/json', logger.url],
      [`${logger.url}?level=3`],
      ['-F', 'level=4', logger.url],
      ['--data-binary', 'logger level=5 1760000000\nlogger level=6 1760000001', `${logger.url}/write?precision=s`],
    ];
    for (const request of requests) expect(await curl(...request)).toMatch(/20[04]$/);
    await kill(node);
    await node.up();
    await eventually(async () => expect(await storedLevels(node)).toEqual([1, 2, 3, 4, 5, 6]));
  });

  it('revokes a URL by rotate, lock-out and remove', async () => {
    const statuses = (...all: Added[]) => Promise.all(all.map(async ({ url }) => (await curl(`${url}?n=1`)).slice(-3)));
    const second = noted(await json<Added>(node, 'device rotate logger'));
    expect(await statuses(logger, second)).toEqual(['401', '200']);
    await json(node, 'device lock-out logger');
    expect(await statuses(second)).toEqual(['401']);
    const third = await post('logger/rotate', {});
    expect(await statuses(second, third)).toEqual(['401', '200']);
    await json(node, 'device remove logger --yes');
    expect(await statuses(third)).toEqual(['401']);
  });

  it('has no token or passkey in its log, journal, audit log or store', async () => {
    await node.interrupt();
    expect(node.stderr).toContain('refused an HTTP request');
    expect(filesWith(node.dataDir, '"level":1')).not.toEqual([]);
    for (const secret of [...tokens, 'F00DFACE0123']) {
      expect(node.stderr).not.toContain(secret.slice(-12));
      expect(filesWith(node.dataDir, secret.slice(-12))).toEqual([]);
    }
  });
});

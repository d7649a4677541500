import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectAsync, type IClientOptions, connect as open } from 'mqtt';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { readSiteAuthority } from '../../core/net/tls/index.ts';
import { siteDirOf } from '../../core/site/local-mesh/index.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { Laptop } from '../support/laptop.ts';
import { ENTRY, run } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';
import { siteCertificate } from '../support/tls-front.ts';

const TIMEOUT = { timeout: 600_000 };

describeWithPeers('devices of a mesh that requires TLS', ['mosquitto_pub', 'faketime'], () => {
  let mesh: TestNode;
  let second: TestNode;
  let laptop: Laptop;
  const local = (line: string) => laptop.json(`${line} --data ${mesh.dataDir}`);
  const urlOf = (index: number): string => `mqtts://127.0.0.1:${[mesh, second][index]?.broker(0).port}`;
  const connect = (url: string, options: IClientOptions) =>
    connectAsync(url, { ca: mesh.endpoints.ca as string, reconnectPeriod: 0, ...options }, false);

  /** Resolves with `connected`, or with the reason string of the CONNACK. */
  async function login(url: string, options: IClientOptions): Promise<string> {
    const client = open(url, { ca: mesh.endpoints.ca as string, reconnectPeriod: 0, protocolVersion: 5, ...options });
    return new Promise<string>((resolve, reject) => {
      client.on('error', reject).once('packetreceive', (packet) => {
        if (packet.cmd === 'connack') resolve(packet.reasonCode ? `${packet.properties?.reasonString}` : 'connected');
      });
    }).finally(() => client.end(true));
  }

  function shim(name: string, settings: object, env: object = {}): { output: string } {
    const config = join(laptop.folder, `${name}.yaml`);
    writeFileSync(config, JSON.stringify({ dataDir: join(laptop.folder, name), ...settings }));
    const child = spawn(process.execPath, [ENTRY, 'shim', '--config', config], { env: { ...process.env, ...env } });
    const closed = once(child, 'close');
    onTestFinished(async () => {
      child.kill('SIGKILL');
      await closed;
    });
    const seen = { output: '' };
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (seen.output += chunk));
    return seen;
  }

  beforeAll(async () => {
    [mesh, second, laptop] = [await TestNode.prepare(), await TestNode.prepare(), new Laptop({ inProcess: true })];
    mesh.configure({ tls: { required: true } });
    await mesh.up();
    await second.up('--join', (await mesh.json('token create')).token, '--roles', 'broker');
  }, TIMEOUT.timeout);
  afterAll(async () => {
    await laptop.destroy();
    await Promise.all([mesh.destroy(), second.destroy()]);
  });

  it('log in with a certificate, under their ACL, until it is revoked', TIMEOUT, async () => {
    const text = await laptop.output(`device add meter --certificate --publish plant/# --data ${mesh.dataDir}`);
    const line = /mosquitto_pub .*/.exec(text)?.[0] as string;
    expect(line).not.toContain(' -P ');
    expect(await run('sh', ['-c', line])).toMatchObject({ code: 0, stderr: '' });
    expect(statSync(join(laptop.folder, 'meter.key')).mode & 0o777).toBe(0o600);
    const saved = () => ({
      cert: readFileSync(join(laptop.folder, 'meter.crt')),
      key: readFileSync(join(laptop.folder, 'meter.key')),
    });

    const first = saved();
    expect(await login(`wss://127.0.0.1:${mesh.broker(0).wsPort}`, first)).toBe('connected');
    expect(await login(urlOf(0), { ...first, username: 'operator' })).toContain('not for the username');
    const client = await connect(urlOf(1), { ...first, protocolVersion: 5 });
    await client.publishAsync('plant/a', '1', { qos: 1 });
    await expect(client.publishAsync('mesh/v1/home/other/state', '{}', { qos: 1 })).rejects.toThrow('Not authorized');
    await client.endAsync();

    for (const revoke of ['rotate meter --certificate', 'lock-out meter', 'remove meter --yes']) {
      const current = saved();
      const live = await eventually(() => connect(urlOf(1), current));
      await local(`device ${revoke}`);
      await eventually(() => expect(live.connected).toBe(false));
      for (const index of [0, 1])
        await eventually(async () => expect(await login(urlOf(index), current)).toContain('was revoked'));
      if (revoke.startsWith('lock-out')) await local('device lock-out meter --undo');
    }
    const removed = saved();
    await local('device add meter --certificate');
    expect(await login(urlOf(0), saved())).toBe('connected');
    expect(await login(urlOf(0), removed)).toContain('was revoked');
    await eventually(() => expect(mesh.stderr).toMatch(/CN=meter.*was revoked/));
  });

  it("are refused with a certificate that is not on record, expired, a node's or another site's", TIMEOUT, async () => {
    const authority = readSiteAuthority(siteDirOf(mesh.dataDir));
    const device = { unit: 'devices', name: 'old', issue: 1 } as const;
    for (const [request, reason] of [
      [{ ...authority, ...device }, "not the one in the device's account"],
      [{ ...authority, ...device, notAfterMs: 1e12 }, 'expired on 2001-09-09'],
      [{ ...authority, unit: 'nodes' }, 'not a device certificate'],
      [device, "not a valid client certificate of this site's CA"],
    ] as const) {
      const { cert, key } = await siteCertificate(request);
      expect(await login(urlOf(0), { cert, key })).toContain(reason);
    }
  });

  it('include a shim whose clock is months behind, and one with a wrong CA says so', TIMEOUT, async () => {
    const { certFile, keyFile, caFile } = await local('device add pi --certificate --out certs');
    const settings = { device: 'pi', brokers: [urlOf(0)], certFile, keyFile, caFile };
    const behind = { LD_PRELOAD: '/usr/$LIB/faketime/libfaketimeMT.so.1', FAKETIME: '-270d', DONT_FAKE_MONOTONIC: '1' };
    const late = shim('late', settings, behind);
    const connected = await eventually(
      () => JSON.parse(/.*"msg":"connected".*/.exec(late.output)?.[0] ?? late.output),
      60_000,
    );
    expect(Date.now() - connected.time).toBeGreaterThan(269 * 86_400_000);
    await local('device remove pi --yes');
    await eventually(() => expect(late.output).toMatch(/AUTH_FAILED.*client certificate.*revoked/), 60_000);

    writeFileSync(caFile, (await siteCertificate()).ca);
    const lost = shim('lost', settings);
    await eventually(() => expect(lost.output).toMatch(/CERTIFICATE_INVALID.*wrong CA/), 60_000);
  });

  it('get a certificate from a login context, and are simulated over an impaired network', TIMEOUT, async () => {
    // The laptop's commands run as separate processes, which trust no CA at first.
    const remote = new Laptop();
    onTestFinished(() => remote.destroy());
    const { gateways, password } = mesh.endpoints;
    const url = gateways[0]?.http;
    const caFile = join(siteDirOf(mesh.dataDir), 'ca.crt');
    const entered = await remote.run(`login ${url} --ca-file ${caFile} --password-stdin`, { input: `${password}\n` });
    expect(entered).toMatchObject({ code: 0 });
    const added = await remote.json('device add far --certificate --valid-days 2 --out -');
    expect(Math.round((Date.parse(added.expiresAt) - Date.now()) / 86_400_000)).toBe(2);
    expect(await login(added.tlsUrl, { cert: added.certificate, key: added.key, ca: added.ca })).toBe('connected');

    const phases = [{ name: 'slow', durationS: 60, network: { delayMs: 5 } }];
    const fleets = [{ kind: 'simulated', count: 3, intervalMs: 100 }];
    writeFileSync(join(remote.folder, 'fleet.yaml'), JSON.stringify({ phases, fleets }));
    expect(await remote.json('sim fleet.yaml --readings 30')).toMatchObject({
      acknowledged: 30,
      received: { readings: 30, lost: 0 },
    });
  });
});

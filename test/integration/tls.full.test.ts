import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ownCertificate } from '../support/certificates.ts';
import { Laptop } from '../support/laptop.ts';
import { lattice, run, type TestMesh } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';
import { soon } from './lan.ts';
import { prepareWithoutFarm } from './without-farm.ts';

describeWithPeers('a mesh with tls.required', ['mosquitto_pub', 'curl'], () => {
  let mesh: TestMesh;
  let caFile: string;
  const laptop = new Laptop();

  beforeAll(async () => {
    mesh = await prepareWithoutFarm();
    mesh.configure({ tls: { required: true } });
    await mesh.up('--brokers', '2', '--gateways', '1', '--stores', '2', '--devices', '1');
    caFile = join(mesh.dataDir, 'ca.pem');
    writeFileSync(caFile, (await lattice('ca', 'export', '--data', mesh.dataDir)).stdout);
  });
  afterAll(() => Promise.all([mesh?.destroy(), laptop.destroy()]));

  const curl = (url: string) =>
    run('curl', ['-sS', '--noproxy', '*', '--cacert', caFile, '-u', `operator:${mesh.endpoints.password}`, url]);

  it('carries readings from mosquitto_pub and the demo devices to curl', async () => {
    const publish = [...mesh.mosquittoArgs(1), '-q', '1', '-t', 'mesh/v1/home/safe/state', '-m', '{"level":7}'];
    expect(await run('mosquitto_pub', [...publish, '--cafile', caFile])).toMatchObject({ code: 0 });
    expect((await run('mosquitto_pub', publish)).code).not.toBe(0);
    const { store, console: link } = mesh.endpoints;
    for (const url of [
      `${store.url}/query?db=lattice&q=SHOW+TAG+VALUES+WITH+KEY=device`,
      new URL('/api/devices', link).href,
    ]) {
      await soon(async () => {
        const { stdout } = await curl(url);
        for (const device of ['safe', 'this-machine', 'mote-1']) expect(stdout).toContain(`"${device}"`);
      });
    }
  });

  it('refuses plain HTTP on every port', async () => {
    const { store, gateways, brokers, console: link } = mesh.endpoints;
    for (const url of [store.url, gateways[0]?.http, brokers[0]?.http, link])
      expect((await curl(String(url).replace('https:', 'http:'))).stdout).toContain('TLS_REQUIRED');
  });

  it('is administered locally, and from a laptop that verifies the CA [full]', async () => {
    expect(await lattice('doctor', '--data', mesh.dataDir)).toMatchObject({ code: 0 });
    const login = `login ${new URL(mesh.endpoints.gateways[0]?.http ?? '').host} --password ${mesh.endpoints.password}`;
    const wrongFile = join(mesh.dataDir, 'wrong.pem');
    writeFileSync(wrongFile, (await ownCertificate(mesh.dataDir, ['127.0.0.1'])).ca);
    expect(await laptop.run(`${login} --ca-file ${wrongFile}`)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('not verified by the expected CA'),
    });
    const { fingerprint } = JSON.parse((await lattice('ca', 'export', '--json', '--data', mesh.dataDir)).stdout);
    expect(await laptop.run(login)).toMatchObject({ code: 0, stderr: expect.stringContaining(fingerprint) });
    expect(await laptop.run(login)).toMatchObject({ code: 0, stderr: '' });
    expect(await laptop.output('device add kitchen')).toContain('mqtts://');
    await laptop.output('backup site.backup');
  });
});

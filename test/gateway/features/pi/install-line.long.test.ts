import { createHash } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connectAsync } from 'mqtt';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HOUR_MS } from '../../../../core/base/time/index.ts';
import { generateKeys, issueCertificate } from '../../../../core/net/tls/index.ts';
import type { ShimConfig } from '../../../../firmware-shim/config.ts';
import { RELEASE } from '../../../../firmware-shim/flash/node-runtime.ts';
import { NODE_SHA256, NODE_VERSION } from '../../../../firmware-shim/node-release.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, type TestNode, TestSite } from '../../../support/in-process/index.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { direct } from '../tokens/support.ts';
import { fakePi } from './fake-pi.ts';

let node: TestNode;
const lineFor = async (args: string): Promise<string> =>
  JSON.parse(await node.cli(`device add ${args} --kind pi --json`)).line;
const logIn = async ({ brokers, username, password }: ShimConfig) =>
  (await connectAsync(brokers[0]!, { username, password, ca: node.endpoints.ca, reconnectPeriod: 0 })).endAsync();
const ARCHIVE = `${NODE_VERSION}/${RELEASE}.tar.gz`;

describeWithPeers('an install line', ['curl'], () => {
  describe('on one node', () => {
    let site: TestSite;
    beforeAll(async () => {
      site = await TestSite.start();
      node = site.node;
    });
    afterAll(() => site.destroy());

    it('installs once; a new one keeps buffer, sensors and settings, and revokes only when it is used', async () => {
      const [pi, line] = [fakePi(), await lineFor('cellar --sensors bme280@0x77')];
      expect(await pi.paste(line)).toContain('sudo reboot');
      expect(pi.read('calls')).not.toMatch(/^restart.*lattice-shim/m);
      expect(await pi.paste(line)).toContain('already used');
      rmSync(`${pi.root}/run/lattice-needs-reboot`);
      pi.write('var/lib/lattice/buffer', 'unsent');
      pi.write('etc/lattice/shim.yaml', `${pi.read('etc/lattice/shim.yaml')}gpio:\n  outputs: { fan: 18 }\n`);
      await node.cli('device rename cellar vault');
      await expect(lineFor('cellar')).rejects.toThrow('now named vault');
      const [first, again] = [pi.config(), await lineFor('vault')];
      await logIn(first);
      expect(await pi.paste(again)).toContain('connected to the site');
      await logIn(pi.config());
      await expect(logIn(first)).rejects.toThrow('refused');
      expect({ ...pi.config(), password: first.password }).toEqual(first);
      expect(pi.read('boot/firmware/config.txt')).toMatch(/^# Küche\n.*^dtoverlay=i2c-sensor,bme280,addr=0x77$/ms);

      const other = await lineFor('shed');
      expect(await pi.paste(other)).toContain('already home/cellar');
      expect(pi.read('var/lib/lattice/buffer')).toBe('unsent');
      expect(await pi.paste(`${other} -s replace`)).toContain('Installed');
      expect(() => pi.read('var/lib/lattice/buffer')).toThrow('ENOENT');
    });

    it('keeps the readings of a Pi from a fleet image, and replaces its token with a login', async () => {
      const pi = fakePi();
      const enrolment = 'enrolment:\n  token: old\n  gateways:\n    - https://127.0.0.1:1\n';
      pi.write('etc/lattice/shim.yaml', `site: home\n${enrolment}dataDir: /var/lib/lattice\n`);
      pi.write('var/lib/lattice/buffer', 'unsent');
      pi.write('var/lib/lattice/enrolment.json', '{"serial":"\x1b[2J$(reboot)"}');
      const line = await lineFor('pi-a1');
      expect(await pi.paste(line)).toContain('already home/pi-. To');
      pi.write('var/lib/lattice/enrolment.json', '{"serial":"a1","secret":"s"}');
      expect(await pi.paste(await lineFor('pi-b2'))).toContain('already home/pi-a1');
      expect(await pi.paste(line)).toContain('connected to the site');
      expect(pi.read('var/lib/lattice/buffer')).toBe('unsent');
      expect([pi.config().device, pi.config().enrolment]).toEqual(['pi-a1', undefined]);
      await logIn(pi.config());
    });

    it('withdraws the OTA release, which would replace the new shim, and keeps the program', async () => {
      const [pi, line, path] = [fakePi(), await lineFor('porch'), '/devices/home/porch/shadow'];
      const [release, app] = [
        ['shim@1', 'http://127.0.0.1:1'],
        ['_app.fan@1', 'http://127.0.0.1:1'],
      ];
      const desired = async () => (await direct(node, node.endpoints, `GET ${path}`)).body.state.desired;
      await direct(node, node.endpoints, `POST ${path}`, { state: { desired: { release, app } } });
      await eventually(async () => expect(await desired()).toEqual({ release, app }));
      expect(await pi.paste(line)).toContain('Installed');
      await eventually(async () => expect(await desired()).toEqual({ release: ['keep'], app }));
    });

    it("adds to the Pi's sensors, and names those that it removes", async () => {
      const pi = fakePi();
      const paste = async (sensors: string) => pi.paste(await lineFor(`attic --sensors ${sensors}`));
      const overlays = () => pi.read('boot/firmware/config.txt').match(/(?<=^dtoverlay=).*/gm);
      await paste('ds18b20');
      expect(await paste('dht22@17')).not.toContain('Removed');
      expect(overlays()).toEqual(['w1-gpio', 'dht11,gpiopin=17']);
      expect(await paste('dht22')).toContain('Removed, since a new sensor has the same pin or address: ds18b20\n');
      expect(await paste('none,bme280')).toContain('Removed: dht22@17, dht22\n');
      expect(overlays()).toEqual(['i2c-sensor,bme280']);
    });

    it('says why it installs nothing, and stays valid [full]', async () => {
      const line = await lineFor('barn --sensors bme280');
      const faults: [reason: string, files: Record<string, string>, line?: string][] = [
        ['does not match pinned', {}, line.replace(/sha256\/\/[^=]*/, `sha256//${'A'.repeat(43)}`)],
        ['mistyped', {}, line.replace('/barn/', '/barn/x')],
        ['must use https', {}, line.replace('https', 'http')],
        ['end of file', {}, line.replace('|', '| head -c -1 |')],
        ['end of file', {}, line.replace('|', '| head -c 90000 |')],
        ['64-bit', { 'bin/getconf': 'echo 32' }],
        ['64-bit', { 'bin/uname': 'echo armv7l' }],
        ['free space', { 'bin/df': 'echo; echo root 9 8 1' }],
        ['overlay file system', { 'proc/cmdline': 'overlayroot=tmpfs' }],
        ['runs a Lattice site', { 'var/lib/lattice/secrets.json': '' }],
        ['no overlay for bme280', { 'boot/firmware/overlays/i2c-sensor.dtbo': '' }],
        ['did NOT match', { [`cache/lattice/${RELEASE}.gz`]: '\x1f\x8b', [ARCHIVE]: 'cut' }],
      ];
      for (const [reason, files, pasted = line] of faults) {
        const pi = fakePi();
        for (const [path, content] of Object.entries(files)) pi.write(path, content);
        expect(await pi.paste(pasted)).toContain(reason);
        expect(pi.installed(), reason).toEqual([]);
      }
      expect(await fakePi().paste(line)).toContain('Installed');
    });

    it("takes the official Node.js if the site's does not run, or a copy of it without the Internet [full]", async () => {
      const pi = fakePi();
      pi.write(`${RELEASE}/bin/node`, '#!/bin/sh\n# official\n');
      pi.write(ARCHIVE, '');
      await pi.paste(
        `cd ${pi.root} && tar -czf ${ARCHIVE} ${RELEASE} && echo false | gzip >cache/lattice/${RELEASE}.gz`,
      );
      const sha256 = createHash('sha256')
        .update(readFileSync(`${pi.root}/${ARCHIVE}`))
        .digest('hex');
      const newLine = async () => (await lineFor('loft')).replace('|', `| sed s/${NODE_SHA256.arm64}/${sha256}/ |`);
      await pi.paste(await newLine());
      expect(pi.read('opt/lattice/current/node')).toContain('official');

      const [offline, archive] = [fakePi(), pi.read(ARCHIVE)];
      const line = `cd ${offline.root}; ${await newLine()}`;
      offline.write(`cache/lattice/${RELEASE}.gz`, '');
      offline.write(`${RELEASE}.tar.gz`, `${archive}\0`);
      expect(await offline.paste(line)).toContain(`${ARCHIVE} into ${offline.root}`);
      offline.write(`${RELEASE}.tar.gz`, archive);
      expect(await offline.paste(line)).toContain('Installed');
      expect(offline.read('opt/lattice/current/node')).toContain('official');
    });

    it.each([
      ['a', ['device remove a --yes'], 'removed'],
      ['b', ['device remove b --yes', 'device add b'], 'removed'],
      ['c', ['device lock-out c'], 'locked out'],
      ['d', ['device add d --kind pi'], 'out of date'],
    ])('for %s is void after %j', async (name, commands, reason) => {
      const [pi, line] = [fakePi(), await lineFor(name)];
      for (const command of commands) await node.cli(command);
      expect(await pi.paste(line)).toContain(reason);
      expect(pi.installed()).toEqual([]);
    });

    it('is refused for another kind of device, a user, or wrong options', async () => {
      await node.cli('device add plug --kind tasmota');
      await expect(lineFor('plug')).rejects.toThrow('not a Pi');
      await expect(lineFor('operator')).rejects.toThrow(/user|reserved/);
      await expect(lineFor('e --sensors bme999')).rejects.toThrow('unknown sensor');
      await expect(lineFor('e --certificate')).rejects.toThrow('takes no options');
      await expect(node.cli('device add e --sensors bme280')).rejects.toThrow('needs --kind pi');
    });

    it("pins the site's own certificate too, outlasts a restart, and expires", async () => {
      const [pi, early, { publicKey, privateKey }] = [fakePi(), await lineFor('early'), generateKeys()];
      const subject = { unit: 'servers', name: 'own', hosts: ['localhost'], publicKey } as const;
      pi.write('own.pem', (await issueCertificate({ caKey: generateKeys().privateKey, ...subject })).cert + privateKey);
      const pem = `${pi.root}/own.pem`;
      await node.interrupt();
      writeFileSync(`${node.dataDir}/settings.yaml`, JSON.stringify({ tls: { certFile: pem, keyFile: pem } }));
      await node.up();
      const [own, late] = [await eventually(() => lineFor('own')), await lineFor('late')];
      expect(await pi.paste(own.replace('127.0.0.1', 'localhost'))).toContain('Installed');
      expect(await fakePi().paste(early)).toContain('Installed');
      await site.clock.advance(HOUR_MS + 60_000, { stepMs: HOUR_MS / 4 });
      await eventually(async () => expect(await pi.paste(late)).toContain('expired'));
    });
  });

  it('is redeemed once, when two nodes get it at the same time [full]', async () => {
    const { nodes } = await startSite({ nodes: 2 });
    node = nodes[0]!;
    const [pi, path] = [fakePi(), /\/pi\/race\/\S+/.exec(await lineFor('race'))?.[0]];
    const urls = nodes.map(({ endpoints }) => endpoints.gateways[0]!.http.replace('http:', 'https:') + path);
    const redeem = (url: string) => pi.paste(`curl -sk -H content-type:application/json -d '{"bootConfig":""}' ${url}`);
    const outcomes = (await Promise.all(urls.map(redeem))).map((text) => /already used|shim\.yaml/.exec(text)?.[0]);
    expect(outcomes.sort()).toEqual(['already used', 'shim.yaml']);
  });
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { describeOnLan, LAN, Lan, soon, TEST_TIMEOUT_MS } from '../integration/lan.ts';
import { sweep } from '../support/tier.ts';

/** Defines the tests of connecting a first device. `executable` returns the `lattice` command that package.long.test.ts has installed. */
export function describeFirstDevice(executable: () => string): void {
  describeOnLan('a first device, with the installed package', () => {
    it('publishes under its own client id beside the replayed motes, and a shim completes a rollout over TLS [full]', {
      timeout: TEST_TIMEOUT_MS,
    }, async () => {
      const lan = new Lan();
      onTestFinished(() => lan.destroy());
      await lan.connect();
      lan.executable = [process.execPath, executable()];

      const banner = await lan.up(
        '--listen',
        '0.0.0.0',
        '--devices',
        '1',
        ...sweep(['--brokers', '1', '--gateways', '1'], []),
      );
      expect(banner).toMatch(/lattice'? sim --devices/);
      const printedUrl = (label: string): string => new URL(banner.match(`${label} +(http\\S+)`)?.[1] ?? '').origin;
      const add = async (name: string) => JSON.parse(await lan.lattice('device', 'add', name, '--json'));

      const plug = await add('plug');
      const { hostname, port } = new URL(plug.url);
      expect(hostname).toBe(LAN.v4);
      await lan.device.run(
        ...['mosquitto_pub', '-h', hostname, '-p', port, '-i', 'DVES_1A2B3C', '-u', plug.username, '-P', plug.password],
        ...['-q', '1', '-t', plug.topic, '-m', '{"temperature":21.5}'],
      );
      await soon(async () => {
        expect(await lan.temperatures(printedUrl('Store'), 'plug')).toEqual([21.5]);
        expect(await lan.temperatures(printedUrl('Store'), 'mote-1')).not.toEqual([]);
        const devices = await lan.get(`${printedUrl('Console')}/api/devices`);
        expect(JSON.parse(devices).rows.find(({ id }) => id === 'plug').values).toEqual({ temperature: 21.5 });
        expect(devices).toContain('"mote-1"');
      });

      const { username, password, tlsUrl, ca } = await add('pump');
      const caFile = join(lan.folder, 'ca.crt');
      writeFileSync(caFile, ca);
      await lan.rollOutTo('pump', { username, password, brokers: [tlsUrl], caFile });
    });
  });
}

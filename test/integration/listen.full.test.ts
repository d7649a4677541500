import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { loadEndpoints, readSecrets } from '../../core/site/local-mesh/index.ts';
import { Namespace } from '../support/namespaces.ts';
import { describeOnLan, LAN, Lan, soon, TEST_TIMEOUT_MS } from './lan.ts';

describeOnLan('lattice up --listen', () => {
  let lan: Lan;
  beforeEach(async () => {
    lan = new Lan();
    await lan.connect();
  });
  afterEach(() => lan.destroy());

  /** The server's listeners that are not on loopback. */
  async function openPorts(): Promise<string[]> {
    const rows = (await lan.server.run('ss', '-Hlntu'))
      .trim()
      .split('\n')
      .map((row) => row.split(/\s+/));
    // Ignore loopback, and the ephemeral UDP ports from which brokers query the time service.
    return rows
      .map(([protocol, , , , local]) => `${protocol} ${local}`)
      .filter((row) => !/ 127\.0\.0\.1:|^udp .*:\d{5}$/.test(row))
      .sort();
  }
  const clientPorts = (host: string): string[] => [
    ...[1883, 8080, 8086, 8181, 8883, 9001].map((port) => `tcp ${host}:${port}`),
    `udp ${host}:8181`,
  ];

  it('opens an existing data folder on one address, remembers it, and closes it again', {
    timeout: TEST_TIMEOUT_MS,
  }, async () => {
    const publish = (temperature: number) =>
      lan.lattice('pub', 'mesh/v1/home/porch/state', JSON.stringify({ temperature }));
    await lan.up('--no-demo', '--brokers', '1', '--gateways', '1');
    expect(await openPorts()).toEqual([]);
    await publish(1);

    const banner = await lan.up('--no-demo', '--listen', LAN.v6);
    expect(banner).toContain(`mqtt://[${LAN.v6}]:1883`);
    expect(banner).toContain('unencrypted');
    expect(await openPorts()).toEqual(clientPorts(`[${LAN.v6}]`));
    await publish(2);
    await soon(async () => expect(await lan.temperatures(`http://[${LAN.v6}]:8086`, 'porch')).toEqual([1, 2]));
    await soon(async () => expect(await lan.get(`http://[${LAN.v6}]:8080/api/devices`)).toContain('porch'));
    for (const command of ['status', 'doctor']) await soon(() => lan.lattice(command));

    lan.server.ip(`address delete ${LAN.v6}/64 dev lan0`);
    await expect(lan.up('--no-demo')).rejects.toThrow(`the saved --listen ${LAN.v6} is not`);
    expect(await lan.up('--no-demo', '--listen', '127.0.0.1')).toContain('This machine only');
    expect(await openPorts()).toEqual([]);
  });

  it('serves a device that is not on the interface with the default route', { timeout: TEST_TIMEOUT_MS }, async () => {
    const router = new Namespace();
    onTestFinished(() => router.destroy());
    await lan.server.link('wan0', ['10.77.0.2/24'], router, ['10.77.0.1/24']);
    lan.server.ip('route add default via 10.77.0.1');
    const banner = await lan.up('--no-demo', '--gateways', '1', '--listen', '::');
    expect(banner).toContain('mqtt://10.77.0.2:1883');
    expect(banner).toContain(`Also reachable at ${LAN.v4}, ${LAN.v6}`);
    expect(loadEndpoints(lan.data).brokers[0]?.host).toBe('127.0.0.1');

    const page = `http://${LAN.v4}:8080/api/devices`;
    await lan.get(page);
    await expect(lan.get(page, '-H', 'Host: other.example')).rejects.toThrow('403');

    const shim = await lan.rollOutTo('pump', {
      siteKey: readSecrets(lan.data)?.siteKey,
      brokers: [`mqtt://${LAN.v4}:1883`],
      time: { mode: 'udp', servers: [`${LAN.v4}:8181`] },
    });
    await soon(async () => expect(shim.stdout).toContain('"serverId":"gateway-1"'));
    await lan.lattice('drain', 'broker-1');
    await soon(async () =>
      expect(await lan.device.run('ss', '-Htn', 'state', 'established')).toContain(`${LAN.v4}:1884`),
    );
  });
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { RELEASE } from '../../firmware-shim/flash/node-runtime.ts';
import { BOOT_FILES, fatFile, makePiImage } from '../firmware-shim/flash/pi-image.ts';
import { eventually } from '../support/eventually.ts';
import { canCreateNamespaces } from '../support/namespaces.ts';
import { describeWithPeers } from '../support/peers.ts';
import { Switch } from '../support/switch.ts';
import { IS_FULL } from '../support/tier.ts';
import { Machine } from './machine.ts';

const VPN = '100.64.0.1';
const hasNamespaces = canCreateNamespaces();

/** Two nodes on a LAN. The first has its address from DHCP, and also has a VPN that the second cannot reach. */
async function twoNodes(): Promise<[Machine, Machine]> {
  const [lan, vpn, one, two] = [new Switch(), new Switch(), new Machine(1), new Machine(2)];
  onTestFinished(async () => {
    await Promise.all([one.destroy(), two.destroy()]);
    await Promise.all([lan.destroy(), vpn.destroy()]);
  });
  await lan.plug(one.namespace, 'eth0', `${one.address}/24 valid_lft 3600 preferred_lft 3600`);
  await lan.plug(two.namespace, 'eth0', `${two.address}/24`);
  await vpn.plug(one.namespace, 'tailscale0', `${VPN}/32`);
  await one.serve('--listen', '0.0.0.0');
  await two.serve('--join', JSON.parse(await one.shell('lattice token create --json')).token);
  return [one, two];
}

const hostInRoster = async (machine: Machine): Promise<string> =>
  JSON.parse(await machine.shell('cat $(find . -name node.json)')).nodes[0].host;

describeWithPeers('addresses on a LAN', ['mcopy', 'fsck.fat', 'sfdisk', 'mosquitto_pub', 'curl'], () => {
  it.runIf(hasNamespaces)('a node with a VPN returns to its LAN address (needs root)', async () => {
    const [one, two] = await twoNodes();
    one.namespace.ip('link set eth0 down');
    await eventually(async () => expect(await hostInRoster(one)).toBe(VPN));
    one.namespace.ip('link set eth0 up');
    await eventually(async () => expect(await hostInRoster(one)).toBe(one.address));

    await eventually(() => two.shell('lattice kv put quorum back'));
    expect(await hostInRoster(two)).toBe(one.address);
    await eventually(() => one.shell('lattice status'));
    const added = await one.shell('lattice device add freezer');
    expect(added).toContain(`mosquitto_pub -h ${one.address} `);
    expect(added).toMatch(/192\.168\.78\.1 is from DHCP.*MAC address (\w\w:){5}\w\w/);
    expect(await two.shell('lattice device add fridge')).not.toContain('DHCP');
    await makePiImage(join(one.home, 'os.img'), BOOT_FILES['cloud-init']);
    writeFileSync(join(one.home, `${RELEASE}.gz`), gzipSync('Node.js'));
    await one.shell('lattice flash os.img card.img --name pi --cache . --yes');
    const card = fatFile(join(one.home, 'card.img'), 'lattice/shim.yaml').toString();
    expect(card).toContain(`://${one.address}:`);
    expect(card).not.toContain(VPN);
  });

  it.runIf(hasNamespaces && IS_FULL)('both ends report a node that cannot be reached (needs test:full)', async () => {
    const [one, two] = await twoNodes();
    await one.serve('--listen', '0.0.0.0', '--advertise', VPN);
    for (const machine of [one, two]) {
      const text = `node-1 is running, but node-2 cannot reach it at ${VPN}.`;
      await eventually(async () => expect(await machine.shell('! lattice status')).toContain(text));
      expect(await machine.shell('lattice node list 2>&1')).toContain(text);
    }
    await one.serve('--listen', '0.0.0.0');
    for (const machine of [one, two]) await eventually(() => machine.shell('lattice status'));
  });

  it.runIf(hasNamespaces && IS_FULL)('a running site notices a new router (needs test:full)', async () => {
    const [lan, machine] = [new Switch(), new Machine(1)];
    onTestFinished(() => machine.destroy().finally(() => lan.destroy()));
    await lan.plug(machine.namespace, 'eth0', `${machine.address}/24`);
    await machine.serve('--listen', '0.0.0.0', '--floating-address', '192.168.78.50');
    const added = JSON.parse(await machine.shell('lattice device add freezer --json'));
    expect(added.host).toBe('192.168.78.50');
    await machine.shell('lattice device set freezer --silent-after 10s');
    const freezer = await lan.machine('192.168.78.9/24', '10.1.0.9/24');
    const report = (host: string) =>
      freezer.run(
        ...`mosquitto_pub -h ${host} -u freezer -P ${added.password} -q 1 -t ${added.topic} -m {"t":1}`.split(' '),
      );
    await report(machine.address);

    machine.namespace.ip('address flush dev eth0');
    machine.namespace.ip('address add 10.1.0.7/24 dev eth0 valid_lft 3600 preferred_lft 3600');
    const status = () => machine.shell('! lattice status');
    await eventually(async () =>
      expect(await status()).toMatch(/78\.50 and 192\.168\.78\.1 to 10\.1\.0\.7.* freezer\./),
    );
    expect(await machine.shell('lattice device add fridge')).not.toContain('192.168.78');
    const login = `-u operator:${machine.endpoints.password}`;
    const [{ http }] = JSON.parse(await machine.shell('cat $(find . -name mesh.json)')).gateways;
    const checklist = await machine.shell(`curl -s ${login} --json {} ${http}/settings/checklist`);
    expect(JSON.parse(checklist)).toMatchObject({ dhcp: { address: '10.1.0.7' } });
    await report('10.1.0.7');
    await eventually(async () => expect(await status()).not.toContain('SITE_MOVED'));
    expect(await status()).toContain('192.168.78.50 is no longer on its network');
  });
});

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readSecrets } from '../../core/site/local-mesh/index.ts';
import { RELEASES } from '../compatibility/releases.ts';
import { patiently } from '../support/patiently.ts';
import { releasedShim } from '../support/released-shim.ts';
import { describeOnLan, soon, TEST_TIMEOUT_MS } from './lan.ts';
import { addressOf, MovingSite } from './moving-site.ts';

const LEASE_SCRIPT = `#!/bin/sh
case $1 in
  deconfig) ip -4 address flush dev $interface ;;
  bound) ip address add $ip/$mask dev $interface; ip route replace default via $router ;;
esac
`;
const SEARCHED = 'searched for the site by mDNS';
const options = { timeout: TEST_TIMEOUT_MS };

describeOnLan('a Pi', () => {
  it('follows two nodes to the subnet of a new DHCP server, past another site and a trial copy', options, async () => {
    const site = new MovingSite();
    const { router } = site.lan;
    const startRouter = (subnet: string) => {
      router.ip('-4 address flush dev br0');
      router.ip(`address add ${subnet}.1/24 dev br0`);
      const flags = '--no-daemon --conf-file=/dev/null --port=0 --leasefile-ro --no-ping --dhcp-authoritative';
      // Two minutes are dnsmasq's shortest lease.
      return router.start('dnsmasq', ...flags.split(' '), `--dhcp-range=${subnet}.10,${subnet}.250,2m`);
    };
    const oldRouter = startRouter('10.1.0');
    const leased = async () => {
      const machine = await site.machine();
      const script = join(machine.home, 'lease.sh');
      writeFileSync(script, LEASE_SCRIPT, { mode: 0o755 });
      machine.namespace.start('busybox', 'udhcpc', '-f', '-i', 'eth0', '-s', script);
      await soon(async () => expect(addressOf(machine)).toContain('10.1.0.'));
      return machine;
    };
    const [one, two, pi, stranger, trial] = await Promise.all([leased(), leased(), leased(), leased(), leased()]);
    await Promise.all([one, stranger].map((node) => node.serve('--listen', '0.0.0.0')));
    await site.provision(pi, one);
    await site.deliversTo(one);
    await one.shell(`lattice backup --unencrypted ${trial.home}/site.backup`);
    await trial.shell('lattice restore site.backup --trial');
    expect(await trial.serve('--listen', '0.0.0.0')).toContain('trial copy');
    await site.join(two, one);
    await site.deliversTo(two);

    await oldRouter.stop();
    startRouter('10.2.0');
    const hasMoved = async (): Promise<void> => {
      await site.record();
      for (const machine of site.machines) expect(addressOf(machine)).toContain('10.2.0.');
      expect(site.logged('connected').at(-1)?.['broker']).toContain('10.2.0.');
    };
    await patiently(hasMoved, 300_000, 1_000);
    await site.connectsTo(one, two);
    for (const node of [one, two]) await site.deliversTo(node);

    // With the site gone, the other two even take its addresses.
    const taken = [one, two].map(addressOf);
    const found = site.logged(SEARCHED).flatMap((line) => line['found']);
    for (const other of [trial, stranger]) expect(found).not.toContain(`mqtts://${addressOf(other)}:1883`);
    await site.shim?.stop();
    for (const node of [one, two]) {
      await node.node?.stop('SIGKILL');
      node.namespace.ip('link delete eth0');
    }
    trial.namespace.ip(`address add ${taken[0]}/24 dev eth0`);
    stranger.namespace.ip(`address add ${taken[1]}/24 dev eth0`);
    pi.namespace.ip('neighbour flush all');
    await site.reboot();
    await site.record();
    await site.shim?.printed(SEARCHED);
    expect(site.logged(SEARCHED)[0]).toMatchObject({ found: [] });
    expect(site.logged('connected')).toEqual([]);
    for (const address of taken) expect(JSON.stringify(site.logged('no connection'))).toContain(`${address}:`);
    expect([await site.stored(trial), await site.stored(stranger)]).toEqual([[0], []]);
  });

  it(
    'with discovery off reaches a later node after a reboot, and then the first at a new address',
    options,
    async () => {
      const site = new MovingSite();
      const [one, two, pi] = [await site.machine(1), await site.machine(2), await site.machine(100)];
      const saves = (text: string) =>
        soon(async () => expect(readFileSync(join(pi.home, 'data/nodes.json'), 'utf8')).toContain(`${text}:`));
      await one.serve('--listen', '0.0.0.0');
      await site.provision(pi, one, { discovery: false });
      await site.join(two, one);
      await saves('10.1.0.2');
      await site.shim?.stop();
      await one.node?.stop('SIGKILL');
      await site.reboot();
      await site.connectsTo(two);

      await site.move(one, 3);
      await one.serve();
      await saves('10.1.0.3');
      await two.node?.stop('SIGKILL');
      await site.connectsTo(one);
      await site.deliversTo(one);
    },
  );

  it(
    'of 0.5.0 learns to search by OTA, and gets time and releases from a moved node beside Avahi',
    options,
    async () => {
      const site = new MovingSite();
      const [node, pi] = [await site.machine(1), await site.machine(100)];
      const conf = join(node.home, 'avahi.conf');
      writeFileSync(conf, '[server]\nhost-name=server\nenable-dbus=no\n');
      // `ip netns exec` gives each program its own mounts.
      const avahi = node.namespace.start(
        'sh',
        '-c',
        `mount -t tmpfs none /run && exec avahi-daemon -f ${conf} --no-drop-root --no-chroot --no-rlimits 2>&1`,
      );
      await avahi.printed('Server startup complete');
      await node.serve('--listen', '0.0.0.0');
      site.program = [process.execPath, releasedShim(RELEASES['0.5.0'] as string)];
      // Time over UDP takes only a login that is derived from the site key.
      const siteKey = readSecrets(join(node.home, '.lattice'))?.siteKey;
      await site.provision(pi, node, {
        device: 'shed',
        siteKey,
        username: undefined,
        password: undefined,
        updates: { stayMs: 1_000 },
        time: { mode: 'udp', servers: ['10.1.0.1:8181'] },
      });
      const shadow = (check: (text: string) => void) =>
        patiently(
          async () => check(JSON.stringify(JSON.parse(await node.shell('lattice shadow get shed --json')))),
          180_000,
          4_000,
        );
      const runs = (version: number) =>
        shadow((text) => expect(text).toMatch(new RegExp(`"restarted":{[^}]*"version":${version}`)));
      await node.shell('lattice shim --bundle shim.mjs && lattice artifact put shim shim.mjs');
      await soon(() => node.shell('lattice rollout start shim --device shed'));
      await runs(1);
      await node.shell('echo >> shim.mjs && lattice artifact put shim shim.mjs');
      await soon(async () => expect(await node.shell('lattice rollout status --json')).toMatch(/"phase": ?"done"/));

      await site.shim?.stop();
      await soon(() => node.shell('lattice rollout start shim --device shed'));
      await shadow((text) => expect(text).toContain('"shim@2","http://10.1.0.1:'));
      await site.move(node, 2);
      await site.reboot();
      await site.connectsTo(node);
      await runs(2);
      await soon(async () => expect(site.logged('synchronized with the mesh')).not.toEqual([]));
      await site.deliversTo(node);
      const lookUp =
        "dns.setServers(['10.1.0.2:5353']); dns.resolve4('server.local', (error, found) => console.log(error, found))";
      expect(await pi.namespace.run(process.execPath, '-e', lookUp)).toContain("[ '10.1.0.2' ]");
    },
  );
}, ['dnsmasq', 'busybox', 'avahi-daemon']);

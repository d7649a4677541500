import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { callGateways } from '../../core/gateway-client/index.ts';
import { type Endpoints, loadEndpoints, readSecrets, readSettings } from '../../core/local-mesh/index.ts';
import { SHADOWS } from '../../core/operations/desired-state.ts';
import { BOOT_FILES, fatFile, makePiImage } from '../firmware-shim/flash/pi-image.ts';
import { freePortBase } from '../support/free-port.ts';
import { Laptop } from '../support/laptop.ts';
import { patiently } from '../support/patiently.ts';
import { describeWithPeers } from '../support/peers.ts';
import { REMOTE_COMMANDS } from '../support/remote-commands.ts';

const WAIT_MS = 120_000;
const PUMP = 'pump-001';
const FILES = {
  passwd: `legacy:$6$${'A'.repeat(16)}$${'A'.repeat(86)}==\n`,
  'points.txt': 'note n=7\n',
  // The ELF header of an arm64 program.
  node: Buffer.from(`7f454c46${'00'.repeat(14)}b700`.padEnd(128, '0'), 'hex'),
  'card.img': '',
  'fleet.yaml': JSON.stringify({
    commands: true,
    shadows: true,
    updates: { program: 'shim', stayMs: 600_000, withinMs: 900_000 },
    fleets: [{ kind: 'simulated', prefix: 'pump', count: 1, intervalMs: 2_000 }],
  }),
};

describeWithPeers('a laptop whose login node is down', ['mcopy', 'fsck.fat', 'sfdisk'], () => {
  let hosts: Laptop;
  let laptop: Laptop;
  let kitchen: { password: string; topic: string };
  const endpointsOf = (node: string): Endpoints => loadEndpoints(join(hosts.folder, node));
  const serve = async (options: string) =>
    hosts.start(`serve --json --port-base ${await freePortBase()} --data ${options}`, /\n/);
  const publish = (device: string, password: string): string =>
    `pub mesh/v1/home/${device}/state {"temperature":21} --username ${device} --password ${password}`;

  function filledIn(line: string): string {
    const { brokers, store, username, password } = endpointsOf('two');
    return line
      .replace('$PUMP', PUMP)
      .replace('$NOT_GRAFANA', store.url)
      .replace('$BROKER', `mqtt://127.0.0.1:${brokers[0]?.port}`)
      .replace('$STORE', store.url.replace('//', `//${username}:${password}@`));
  }

  beforeAll(async () => {
    [hosts, laptop] = [new Laptop(), new Laptop()];
    for (const [name, content] of Object.entries(FILES)) writeFileSync(join(laptop.folder, name), content);
    await makePiImage(join(laptop.folder, 'pi.img'), BOOT_FILES['cloud-init']);
    const first = await serve('one');
    const { gateways, password } = endpointsOf('one');
    await laptop.run(`login ${gateways[0]?.http} --name barn --password-stdin`, { input: `${password}\n` });
    kitchen = await laptop.json('device add kitchen');
    await laptop.output(publish('kitchen', kitchen.password));
    for (const node of ['two', 'three']) await serve(`${node} --join ${(await laptop.json('token create')).token}`);
    await patiently(async () => {
      expect((await laptop.output('node list')).match(/online +(voter|leader) +complete/g)).toHaveLength(3);
      await laptop.output('status');
    }, WAIT_MS);
    await first.kill();
    await patiently(() => laptop.output('kv put ready yes'), WAIT_MS);
  }, 360_000);
  afterAll(() => Promise.all([hosts.destroy(), laptop.destroy()]));

  it.each(REMOTE_COMMANDS.map(([line, output, exit = 0]) => ({ line, output, exit })))(
    'runs $line',
    async ({ line, output, exit }) => {
      if (line.startsWith('device call')) {
        // Start the simulator without awaiting it, since it prints nothing before it is killed.
        laptop.start('sim fleet.yaml --no-check', /^$/).catch(() => {});
        await patiently(async () => expect(await laptop.output(`device show ${PUMP}`)).toContain('online'));
      }
      // Wait for the halt to finish: `rollout halt` returns while the leader is still withdrawing the release.
      if (line.startsWith('rollout resume'))
        await patiently(async () => expect((await laptop.run('rollout status')).stdout).toContain('HALTED'));
      // Wait for the remaining nodes, which restart their components after `node remove`.
      if (line.startsWith('audit revoke')) await patiently(() => laptop.output('store check'), WAIT_MS);
      if (exit === 'stream') {
        let tick = 0;
        const change = () =>
          callGateways(endpointsOf('two'), SHADOWS.update, {
            params: { site: 'home', device: 'kitchen' },
            body: { state: { desired: { tick: tick++ } } },
          });
        const timer = setInterval(() => change().catch(() => {}), 500);
        await (await laptop.start(line, output).finally(() => clearInterval(timer))).kill();
        return;
      }
      const { code, stdout, stderr } = await laptop.run(filledIn(line));
      expect({ code, text: stdout + stderr }, stdout + stderr).toEqual({
        code: expect.toBeOneOf([exit].flat()),
        text: expect.stringMatching(output),
      });
    },
  );

  it('flashed a password that the brokers accept', async () => {
    const [, password = ''] =
      /password: (\S+)/.exec(fatFile(join(laptop.folder, 'card.img'), 'lattice/shim.yaml').toString()) ?? [];
    expect(await laptop.run(publish('shed', password))).toMatchObject({ code: 0 });
  });

  it("has the site's time zone, and not its key", () => {
    const context = join(laptop.folder, 'config/lattice/contexts/barn');
    const { siteKey = '' } = readSecrets(join(hosts.folder, 'two')) ?? {};
    for (const name of readdirSync(context)) expect(readFileSync(join(context, name), 'utf8')).not.toContain(siteKey);
    expect(readSettings(context)['gateway']).toHaveProperty('timeZone');
  });

  it('left the commands on a node working after the password change', async () => {
    expect(await hosts.output('device list --data three')).toContain(PUMP);
    expect(await hosts.output('kv get plan --data three')).toContain('summer');
  });

  it('took a backup that starts as one healthy node, which another can join', async () => {
    const { ca } = endpointsOf('two');
    await hosts.destroy();
    hosts = new Laptop();
    const { readings } = await hosts.json(`restore ${join(laptop.folder, 'site.backup')} --data new`);
    await laptop.destroy();
    await serve('new');
    expect(endpointsOf('new').ca).toBe(ca);
    await hosts.output(`${publish('kitchen', kitchen.password)} --data new`);
    // The backup also counts the point that `store import` mapped to a device. `status` counts only delivered readings.
    const [imported, published] = [1, 1];
    const storePoints = readings - imported + published;
    await patiently(async () =>
      expect(await hosts.json('status --data new')).toMatchObject({ closed: true, storePoints }),
    );
    await serve(`next --join ${(await hosts.json('token create --data new')).token}`);
    await patiently(async () => expect(await hosts.output('kv get plan --data next')).toContain('summer'));
    await patiently(async () => expect(await hosts.output(`device show ${PUMP} --data next`)).toContain('temperature'));
  });
});

import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { sampleClocks } from '../../cli/clients/mesh-clocks.ts';
import { savedKeysDir } from '../../cli/offline/restore/saved-keys.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { SHADOWS } from '../../core/operations/desired-state.ts';
import { masterOf } from '../../core/protocol/index.ts';
import { type Endpoints, loadEndpoints, readSecrets, readSettings } from '../../core/site/local-mesh/index.ts';
import { BOOT_FILES, fatFile, makePiImage } from '../firmware-shim/flash/pi-image.ts';
import { kill } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { TestClock, TestNode } from '../support/in-process/index.ts';
import { Laptop } from '../support/laptop.ts';
import { ENTRY, run, TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { describeWithPeers } from '../support/peers.ts';
import { REMOTE_COMMANDS } from '../support/remote-commands.ts';
import { IS_FULL } from '../support/tier.ts';

const WAIT_MS = 120_000;
/**
 * The commands to run in a new process. `lock` and `sim` always need one. The rest each use a different network client, and a new process
 * proves that the client takes the site's CA from the saved login.
 */
const IN_NEW_PROCESS = /^(lock|sim|node list|device list|pub|store export)\b/;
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
  let first: TestMesh;
  let two: TestNode;
  let three: TestNode;
  let laptop: Laptop;
  let kitchen: { password: string; topic: string };
  const endpointsOf = ({ dataDir }: TestMesh): Endpoints => loadEndpoints(dataDir);
  const joinSite = async () => TestNode.start('--join', (await laptop.json('token create')).token);
  const runProcess = (line: string) =>
    run(process.execPath, [ENTRY, ...line.split(' ')], '', {
      cwd: laptop.folder,
      env: { ...process.env, XDG_CONFIG_HOME: join(laptop.folder, 'config') },
    });
  const publish = (device: string, password: string): string =>
    `pub mesh/v1/home/${device}/state {"temperature":21} --username ${device} --password ${password}`;

  function filledIn(line: string): string {
    const { brokers, store, username, password } = endpointsOf(two);
    return line
      .replace('$PUMP', PUMP)
      .replace('$NOT_GRAFANA', store.url)
      .replace('$BROKER', `mqtt://127.0.0.1:${brokers[0]?.port}`)
      .replace('$STORE', store.url.replace('//', `//${username}:${password}@`));
  }

  beforeAll(async () => {
    laptop = new Laptop({ inProcess: !IS_FULL });
    for (const [name, content] of Object.entries(FILES)) writeFileSync(join(laptop.folder, name), content);
    await makePiImage(join(laptop.folder, 'pi.img'), BOOT_FILES['cloud-init']);
    first = Object.assign(await TestMesh.prepare(), { command: 'serve' });
    await first.up();
    const { gateways, password } = first.endpoints;
    await laptop.run(`login ${gateways[0]?.http} --name barn --password-stdin`, { input: `${password}\n` });
    kitchen = await laptop.json('device add kitchen');
    await laptop.output(publish('kitchen', kitchen.password));
    two = await joinSite();
    three = await joinSite();
    await patiently(async () => {
      expect((await laptop.output('node list')).match(/online +(voter|leader) +complete/g)).toHaveLength(3);
      await laptop.output('status');
    }, WAIT_MS);
    await kill(first);
    await patiently(() => laptop.output('kv put ready yes'), WAIT_MS);
  });
  afterAll(() => Promise.all([first, two, three, laptop].map((each) => each?.destroy())));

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
      // `time set` needs a time master. CPU load can cause an election, and the new leader becomes the time master only after its first
      // round of clock synchronization.
      if (line.startsWith('time set'))
        await patiently(async () => expect(masterOf(await sampleClocks(endpointsOf(two), systemClock))).toBeDefined());
      // The components that `node remove` restarted still have to connect to each other.
      if (line.startsWith('audit revoke')) await patiently(() => laptop.output('store check'), WAIT_MS);
      if (exit === 'stream') {
        let tick = 0;
        const change = () =>
          callGateways(endpointsOf(two), SHADOWS.update, {
            params: { site: 'home', device: 'kitchen' },
            body: { state: { desired: { tick: tick++ } } },
          });
        const timer = setInterval(() => change().catch(() => {}), 500);
        await (await laptop.start(line, output).finally(() => clearInterval(timer))).kill();
        return;
      }
      const { code, stdout, stderr } = await (IN_NEW_PROCESS.test(line)
        ? runProcess(filledIn(line))
        : laptop.run(filledIn(line)));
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
    const { siteKey = '' } = readSecrets(two.dataDir) ?? {};
    for (const name of readdirSync(context)) expect(readFileSync(join(context, name), 'utf8')).not.toContain(siteKey);
    expect(readSettings(context)['gateway']).toHaveProperty('timeZone');
  });

  it('left the commands on a node working after the password change', async () => {
    expect(await three.cli('device list')).toContain(PUMP);
    expect(await three.cli('kv get plan')).toContain('summer');
  });

  it('took a backup that starts as one healthy node, which another can join', async () => {
    const { ca } = endpointsOf(two);
    await Promise.all([two.destroy(), three.destroy()]);
    const [restored, next] = [await TestNode.prepare(), await TestNode.prepare()];
    const clock = TestClock.install();
    onTestFinished(async () => {
      await Promise.all([restored.destroy(), next.destroy()]).finally(() => clock.uninstall());
    });
    // The backup saved its recovery key on the laptop.
    cpSync(join(laptop.folder, 'config/lattice/recovery-keys'), savedKeysDir(), { recursive: true });
    const { readings } = await restored.json(`restore ${join(laptop.folder, 'site.backup')}`);
    await laptop.destroy();
    await restored.up();
    expect(restored.endpoints.ca).toBe(ca);
    await restored.cli(publish('kitchen', kitchen.password));
    // The backup also counts the point that `store import` mapped to a device. `status` counts only delivered readings.
    const [imported, published] = [1, 1];
    const storePoints = readings - imported + published;
    await eventually(async () => expect(await restored.json('status')).toMatchObject({ closed: true, storePoints }));
    await next.up('--join', (await restored.json('token create')).token);
    await eventually(async () => expect(await next.cli('kv get plan')).toContain('summer'));
    await eventually(async () => expect(await next.cli(`device show ${PUMP}`)).toContain('temperature'));
  });
});

import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { parse, stringify } from 'yaml';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { ask, flash, flashCard, temporaryFolder, waitingAt } from '../../gateway/features/enrolment/support.ts';
import { direct } from '../../gateway/features/tokens/support.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { BOOT_FILES, fatFile, makePiImage } from '../flash/pi-image.ts';
import { ShimProcess } from '../shim-process.ts';

let node: TestNode;
beforeAll(async () => {
  node = await TestNode.start();
});
afterAll(() => node.destroy());

const labels = async () => Object.fromEntries((await direct(node, node.endpoints, 'GET /device-labels')).body.labels);

/** Starts a shim with the card's configuration, and with the paths moved into a folder. */
async function boot(card: Awaited<ReturnType<typeof flashCard>>, serial: string) {
  const root = temporaryFolder();
  mkdirSync(join(root, 'proc/device-tree'), { recursive: true });
  writeFileSync(join(root, 'proc/device-tree/serial-number'), `${serial}\0`);
  writeFileSync(join(root, 'proc/loadavg'), '0.52 0.58 0.59 2/345 12345');
  const [file, dataDir] = [join(root, 'shim.yaml'), join(root, 'data')];
  const paths = { dataDir, sysfsRoot: root, caFile: join(card.boot, 'lattice/ca.pem'), socketPath: undefined };
  writeFileSync(file, stringify({ ...card.config(), ...paths, intervalMs: 200 }));
  const shim = new ShimProcess(file);
  onTestFinished(async () => void (await shim.end('SIGKILL')));
  await shim.start();
  return { shim, dataDir };
}

async function firstReadingMs(device: string): Promise<number> {
  const [series] = await queryStore(node.endpoints, `SELECT * FROM reading WHERE device = '${device}' LIMIT 1`);
  return new Date(series!.values[0]![0] as number).getTime();
}

it('makes two devices of one image, with the readings from before their approval', async () => {
  const card = await flashCard(node, '--fleet', 'gh', '--max-devices', '2', '--location', 'Greenhouse');
  expect(Object.keys(card.config()).filter((key) => /device|username|password|siteKey/.test(key))).toEqual([]);
  expect(card.printed.enrolment).toMatchObject({ fleet: 'gh', devicesMax: 2 });
  expect(JSON.stringify(card.printed)).not.toContain(card.config().enrolment.token);

  const bootMs = Date.now();
  const [one, two] = await Promise.all([boot(card, '10000000AAAA0001'), boot(card, '10000000aaaa0002')]);
  await eventually(async () => expect(await waitingAt(node)).toEqual(['pi-10000000aaaa0001', 'pi-10000000aaaa0002']));
  await eventually(() => expect(one.shim.output).toContain('Waiting for approval as pi-10000000aaaa0001'));
  const third = await boot(card, '10000000aaaa0003');
  await eventually(() => expect(third.shim.output).toContain('used up'));
  expect((await direct(node, node.endpoints, 'GET /devices')).body).toEqual([]);
  expect(one.shim.output).not.toContain('AUTH_FAILED');
  await two.shim.end('SIGKILL');

  const approvedMs = Date.now();
  await node.cli('device approve 10000000aaaa0001 --name gh-1 --label Tomatoes');
  await node.cli('device approve --all --location Shed');
  await two.shim.start();
  const firstMs = await eventually(() => firstReadingMs('gh-1'));
  expect(firstMs).toBeGreaterThan(bootMs);
  expect(firstMs).toBeLessThan(approvedMs);
  await eventually(() => firstReadingMs('pi-10000000aaaa0002'));
  expect(await labels()).toMatchObject({
    'gh-1': { label: 'Tomatoes', location: 'Greenhouse' },
    'pi-10000000aaaa0002': { location: 'Shed' },
  });
  expect(await node.cli('device call gh-1 ping')).not.toBe('');
  expect(statSync(join(one.dataDir, 'enrolment.json')).mode & 0o777).toBe(0o600);
  expect(one.shim.output).not.toContain(JSON.parse(readFileSync(join(one.dataDir, 'enrolment.json'), 'utf8')).password);
});

it('labels and places a single Pi before its first boot', async () => {
  const card = await flashCard(node, '--name', 'cellar', '--label', 'Wine <rack>', '--location', 'Cellar');
  expect(card.config()).toMatchObject({ device: 'cellar', username: 'cellar' });
  expect((await labels()).cellar).toEqual({ label: 'Wine <rack>', location: 'Cellar' });
});

it('creates no token or label in a dry run, or for a card that cannot be written', async () => {
  const before = [await node.json('token list'), await labels()];
  await flashCard(node, '--fleet', 'dry', '--dry-run');
  await flashCard(node, '--name', 'dry', '--label', 'Dry', '--dry-run');
  for (const [args, reason] of [
    ['--fleet gh --no-tls', 'needs TLS'],
    ['--fleet gh --sensors bme999', 'bme999'],
    ['--fleet gh --ttl 366d', '365d'],
    ['--fleet gh --name a', 'cannot be used with'],
    ['--fleet gh --site other', 'only for the site'],
    ['--name a --ttl 1d', 'need --fleet'],
    [`--name a --label ${'x'.repeat(101)}`, '--label'],
  ] as const)
    await expect(flashCard(node, ...args.split(' '))).rejects.toThrow(reason);
  expect([await node.json('token list'), await labels()]).toEqual(before);
});

describeWithPeers('an image file', ['mcopy', 'fsck.fat', 'sfdisk'], () => {
  it('gets a token that the site accepts, and no login', async () => {
    const folder = temporaryFolder();
    const [image, written] = [
      await makePiImage(join(folder, 'os.img'), BOOT_FILES['cloud-init']),
      join(folder, 'gh.img'),
    ];
    await flash(node, image, written, '--fleet', 'barn');
    const { enrolment, password } = parse(String(fatFile(written, 'lattice/shim.yaml')));
    expect([password, await ask(node, enrolment.token, 'c3')]).toEqual([undefined, { id: expect.any(String) }]);
    expect(parse(String(fatFile(written, 'user-data'))).manage_etc_hosts).toBe('localhost');
    expect(JSON.parse(await flash(node, written, '--verify'))).toMatchObject({ node: 'barn' });
  });
});

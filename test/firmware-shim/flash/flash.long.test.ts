import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  Stats,
  statSync,
  writeFileSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { lockOut } from '../../../cli/offline/accounts/lock-out.ts';
import { issueOf } from '../../../core/auth/index.ts';
import { exitCodeOf } from '../../../core/base/errors/index.ts';
import { loadSecrets, saveEndpoints } from '../../../core/site/local-mesh/index.ts';
import { verifyCard } from '../../../firmware-shim/flash/card.ts';
import {
  candidatesFor,
  type FlashOptions,
  flash,
  flashFolder,
  reprovision,
} from '../../../firmware-shim/flash/flash.ts';
import { checkDigest, openImage } from '../../../firmware-shim/flash/image.ts';
import { sha256 } from '../../../firmware-shim/flash/plan/plan.ts';
import { ENTRY } from '../../support/mesh.ts';
import { describeWithPeers, PEER_PATH } from '../../support/peers.ts';
import { PlainBroker } from '../../support/plain-broker.ts';
import { HASH, IMAGER_CARDS } from './imager-cards.ts';
import { BOOT_FILES, BOOT_OFFSET, checkFat, fatFile, fatFiles, makePiImage } from './pi-image.ts';

/** A system file that flashing must leave unchanged. */
const KERNEL = 'a kernel '.repeat(1_000);
const PASSPHRASE = 'correct horse';
const env = { ...process.env, PATH: PEER_PATH };
let folder: string;
let image: string;
let settings: string[];

const at = (name: string): string => join(folder, name);

/** The same settings as options for an in-process call. */
function options(more: Partial<FlashOptions> = {}): FlashOptions {
  return {
    name: 'kitchen',
    siteKeyFile: at('key'),
    broker: ['mqtt://10.0.0.2:1883'],
    sensors: ['bme280'],
    user: 'pi',
    wifiSsid: 'Home',
    wifiPasswordFile: at('wifi'),
    wifiCountry: 'GB',
    count: 1,
    maxSizeGib: 256,
    nodeBinary: at('node'),
    cache: at('cache'),
    data: at('no-mesh'),

    allowVirtual: false,
    reprovision: false,
    dryRun: false,
    yes: false,
    json: false,
    lockOut: (device, issuedSince) => lockOut(device, issuedSince, (_data, _act, operation) => operation()),
    ...more,
  };
}

function answering(answer: string) {
  return { ask: async () => answer, secret: async () => answer, close() {} };
}

/** Captures what `work` writes to stdout and stderr. */
async function outputOf(work: () => Promise<unknown>): Promise<string> {
  const written: string[] = [];
  for (const stream of [process.stdout, process.stderr]) {
    vi.spyOn(stream, 'write').mockImplementation((chunk) => written.push(String(chunk)) > 0);
  }
  await work().finally(() => vi.restoreAllMocks());
  return written.join('');
}

/** A small file with the ELF header of an arm64 program. */
function fakeNode(): Buffer {
  const binary = randomBytes(200_000);
  binary.write('\x7fELF', 'latin1');
  binary.writeUInt16LE(183, 18);
  return binary;
}

describeWithPeers('a card', ['mcopy', 'fsck.fat', 'sfdisk', 'xz'], () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'lattice-flash-'));
    image = await makePiImage(at('pi.img'), { ...BOOT_FILES['cloud-init'], 'kernel8.img': KERNEL });
    execFileSync('xz', ['-0', '--keep', image]);
    writeFileSync(at('key'), 'a site key of some length\n');
    writeFileSync(at('wifi'), `${PASSPHRASE}\n`);
    writeFileSync(at('node'), fakeNode());
    settings = [
      ...['--name', 'kitchen', '--site-key-file', at('key'), '--broker', 'mqtt://10.0.0.2:1883', '--sensors', 'bme280'],
      ...['--wifi-ssid', 'Home', '--wifi-password-file', at('wifi'), '--wifi-country', 'GB'],
      ...['--node-binary', at('node'), '--cache', at('cache'), '--data', at('no-mesh')],
    ];
  });
  afterEach(() => vi.restoreAllMocks());
  afterAll(() => rmSync(folder, { recursive: true }));

  it('passes fsck and mtools, keeps its secrets, and fails verification when a bit flips', async () => {
    const many = ['--count', '2', '--labels', at('labels.html')];
    const args = [ENTRY, 'flash', image, at('card.img'), ...settings, ...many, '--json'];
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8' });
    expect({ status, stderr }).toMatchObject({ status: 0 });
    const card = at('card-1.img');
    await checkFat(card);
    const { cards } = JSON.parse(stdout);
    const paths = cards[0].files.map(({ path }: { path: string }) => path);
    expect(fatFiles(card).sort()).toEqual([...paths, 'kernel8.img', 'lattice/flash.json'].sort());
    const { files } = JSON.parse(fatFile(card, 'lattice/flash.json').toString());
    for (const path of paths) expect(sha256(fatFile(card, path)), path).toBe(files[path]);
    expect(sha256(execFileSync('gzip', ['-dc'], { input: fatFile(card, 'lattice/node.gz') }))).toBe(
      sha256(readFileSync(at('node'))),
    );
    expect(fatFile(card, 'cmdline.txt').toString().match(/\n/g)).toHaveLength(1);
    const password = /password: (\S+)/.exec(fatFile(card, 'lattice/shim.yaml').toString())?.[1] as string;
    for (const secret of [PASSPHRASE, password]) expect(stdout + stderr).not.toContain(secret);
    const [original, written] = [readFileSync(image), readFileSync(card)];
    expect(written.includes(PASSPHRASE)).toBe(false);
    expect(statSync(card).mode & 0o077).toBe(0);
    // The partition table and the system partition are unchanged.
    const end = BOOT_OFFSET + 40 * 1024 * 1024;
    expect(written.subarray(end).equals(original.subarray(end))).toBe(true);
    expect(written.subarray(0, BOOT_OFFSET).equals(original.subarray(0, BOOT_OFFSET))).toBe(true);

    expect(await verifyCard(card)).toMatchObject({ node: 'kitchen-1', image: 'pi.img' });
    expect(fatFile(at('card-2.img'), 'lattice/shim.yaml').toString()).toContain('device: kitchen-2\n');
    const labels = readFileSync(at('labels.html'), 'utf8');
    expect(labels.match(/<svg/g)).toHaveLength(2);
    for (const { node } of cards) expect(labels).toContain(`<b>${node}</b>`);
    writeFileSync(at('flash.json'), '{"node":');
    execFileSync(
      'mcopy',
      ['-o', '-i', `${at('card-2.img')}@@${BOOT_OFFSET}`, at('flash.json'), '::lattice/flash.json'],
      {
        env,
      },
    );
    await expect(verifyCard(at('card-2.img'))).rejects.toMatchObject({ code: 'FLASH_DIFFERS' });
    for (const [offset, of] of [
      [written.length - 100, 'beyond its boot partition'],
      [written.indexOf(KERNEL), 'kernel8.img'],
    ] as const) {
      const file = await open(card, 'r+');
      await file.write(Buffer.from([0xff, 0x00]), 0, 2, offset);
      await expect(verifyCard(card)).rejects.toThrow(of);
      await file.write(written, offset, 2, offset);
      await file.close();
    }
    expect(await verifyCard(image)).toBeUndefined();
  });

  it('whose writer was killed does not boot, and says so', async () => {
    // An xz that hangs midway through its second run, which is the one that writes the card.
    mkdirSync(at('bin'));
    const script = `#!/bin/sh
case $1 in --robot) exec /usr/bin/xz "$@" ;; esac
if mkdir ${at('once')} 2>/dev/null; then exec /usr/bin/xz "$@"; fi
/usr/bin/xz "$@" | head -c 40000000
exec sleep 60
`;
    writeFileSync(join(at('bin'), 'xz'), script, { mode: 0o755 });
    const child = spawn(process.execPath, [ENTRY, 'flash', `${image}.xz`, at('cut.img'), ...settings], {
      env: { ...env, PATH: `${at('bin')}${delimiter}${PEER_PATH}` },
      stdio: ['ignore', 'ignore', 'pipe'],
      // A separate process group, so that its xz is killed too.
      detached: true,
    });
    const exited = once(child, 'exit');
    // Wait for the first progress message.
    for await (const chunk of child.stderr) if (String(chunk).includes('writing:')) break;
    process.kill(-(child.pid as number), 'SIGKILL');
    await exited;
    const error = await verifyCard(at('cut.img')).catch((thrown: unknown) => thrown);
    expect(String(error)).toContain('kitchen from pi.img.xz');
    expect(exitCodeOf(error)).toBe(5);
    expect(spawnSync('sfdisk', ['--dump', at('cut.img')], { env }).status).not.toBe(0);
  });

  it('is shown by a dry run without its secrets, and no file is overwritten unconfirmed', async () => {
    const shown = await outputOf(() => flash(image, at('dry.img'), options({ dryRun: true })));
    expect(shown).toContain('dtoverlay=i2c-sensor,bme280');
    expect(shown).toMatch(/--- network-config \(.*not shown/);
    expect(shown).not.toMatch(/[0-9a-f]{64}/);
    expect(statSync(at('dry.img'), { throwIfNoEntry: false })).toBeUndefined();
    writeFileSync(at('dear.txt'), 'dear');
    let error: unknown;
    await outputOf(async () => {
      error = await flash(image, at('dear.txt'), options(), answering('no')).catch((thrown: unknown) => thrown);
    });
    expect(exitCodeOf(error)).toBe(4);
    expect(readFileSync(at('dear.txt'), 'utf8')).toBe('dear');
  });

  it('is never the image itself, nor a file that appeared during the prompts', async () => {
    const own = at('own.img');
    execFileSync('cp', [image, own]);
    const before = sha256(readFileSync(own));
    const over = outputOf(() => flash(own, own, options({ yes: true })));
    await expect(over).rejects.toMatchObject({ code: 'REFUSED_FOR_SAFETY' });
    expect(sha256(readFileSync(own))).toBe(before);

    const { wifiPasswordFile: _, ...asking } = options();
    const prompter = {
      ...answering('no'),
      secret: async () => {
        writeFileSync(at('late.txt'), 'dear');
        return PASSPHRASE;
      },
    };
    const late = outputOf(() => flash(image, at('late.txt'), asking, prompter));
    await expect(late).rejects.toMatchObject({ code: 'REFUSED_FOR_SAFETY' });
    expect(readFileSync(at('late.txt'), 'utf8')).toBe('dear');
  });

  it('gets a new identity without being rewritten, and the old one is locked out', async () => {
    const broker = await new PlainBroker().start();
    const data = at('mesh');
    mkdirSync(data);
    const { siteKey } = await loadSecrets(data);
    await saveEndpoints(data, {
      ready: true,
      brokers: [{ id: 'b', host: '127.0.0.1', port: broker.port, wsPort: 1, pid: 1 }],
      gateways: [],
      store: { url: '', db: '', pid: 1 },
      console: '',
      username: 'operator',
      password: 'x',
      site: 'home',
      dataDir: data,
    });
    const { siteKeyFile: _, ...others } = options({ name: 'garden', data, yes: true });
    // A card that already has a system.
    const card = at('old.img');
    execFileSync('cp', [image, card]);
    chmodSync(card, 0o644);
    await outputOf(() => reprovision(card, others));
    expect(statSync(card).mode & 0o077).toBe(0);
    const password = /password: (\S+)/.exec(fatFile(card, 'lattice/shim.yaml').toString())?.[1] as string;
    const access = broker.received.find(({ kind }) => kind === 'access');
    expect(access).toMatchObject({ device: 'garden', retain: true });
    const { issuedSince } = JSON.parse(access?.payload ?? '');
    expect(issueOf(siteKey, 'garden', password)).toBe(issuedSince);
    expect(await verifyCard(card)).toMatchObject({ node: 'garden' });
    // Reprovisioning also works with a new card, for when the old one is lost.
    await outputOf(() => flash(image, at('new.img'), { ...others, name: 'cellar', reprovision: true }));
    await broker.kill();
    // A failed lock-out must be reported, or the user would assume that the old card is harmless.
    await expect(outputOf(() => reprovision(card, others))).rejects.toThrow(
      /still has access .* lattice device lock-out garden /,
    );
    expect(broker.received.filter(({ kind }) => kind === 'access').map(({ device }) => device)).toEqual([
      'garden',
      'cellar',
    ]);
  });

  it('is not written from a 32-bit image', async () => {
    const old = await makePiImage(at('32.img'), {
      ...BOOT_FILES['cloud-init'],
      'kernel7.img': KERNEL,
      'kernel8.img': KERNEL,
    });
    await expect(outputOf(() => flash(old, at('never.img'), options()))).rejects.toThrow(/32-bit.*Lite \(64-bit\)/);
    expect(existsSync(at('never.img'))).toBe(false);
  });

  it('keeps its sensors and regulatory domain when it is reprovisioned after Bookworm has booted', async () => {
    const config = 'auto_initramfs=1\n\n# lattice: sensors\n[all]\ndtoverlay=w1-gpio\n# lattice: end\n';
    const card = await makePiImage(at('booted.img'), {
      'cmdline.txt': 'rootwait cfg80211.ieee80211_regdom=NO\n',
      'config.txt': config,
      'issue.txt': 'Raspberry Pi reference 2024-11-19\n',
    });
    await loadSecrets(folder);
    const { siteKeyFile, sensors, wifiSsid, wifiPasswordFile, wifiCountry, ...rest } = options();
    await outputOf(() =>
      reprovision(card, { ...rest, data: folder, site: 'home', yes: true, lockOut: async () => {} }),
    );
    expect(fatFile(card, 'config.txt').toString()).toBe(config);
    expect(fatFile(card, 'cmdline.txt').toString()).toContain('regdom=NO systemd.run=/boot/firmware/firstrun.sh ');
  });

  it("keeps Imager's user when it is reprovisioned, mounted or not", async () => {
    const files = IMAGER_CARDS['cloud-init with user'];
    const card = await makePiImage(at('imager.img'), files);
    mkdirSync(at('bootfs'));
    for (const [name, text] of Object.entries(files)) writeFileSync(at(`bootfs/${name}`), text);
    await loadSecrets(folder);
    const locked: string[] = [];
    const { siteKeyFile: _, ...rest } = options({ data: folder, site: 'home', yes: true, reprovision: true });
    rest.lockOut = async ({ device }) => void locked.push(device);
    expect(await outputOf(() => reprovision(card, rest))).toContain('the user ann, 1 SSH key');
    await outputOf(() => flashFolder(at('bootfs'), rest));
    for (const text of [fatFile(card, 'user-data'), readFileSync(at('bootfs/user-data'))])
      expect(String(text)).toContain(HASH);
    expect(locked).toEqual(['kitchen', 'kitchen']);
  });

  it('cannot be listed without lsblk, and the error names its package', async () => {
    vi.stubEnv('PATH', at('no-programs'));
    onTestFinished(() => void vi.unstubAllEnvs());
    await expect(candidatesFor(options())).rejects.toMatchObject({
      code: 'USAGE',
      message: expect.stringContaining('util-linux'),
    });
  });

  it('comes from a compressed or raw image with the expected digest', async () => {
    const plain = at('plain.img');
    const content = randomBytes(2_000_000);
    writeFileSync(plain, content);
    execFileSync('python3', ['-m', 'zipfile', '-c', at('plain.zip'), plain]);
    execFileSync('xz', ['-0', '--keep', plain]);
    for (const name of ['plain.zip', 'plain.img.xz', 'plain.img']) {
      const opened = await openImage(at(name));
      expect(opened.sizeBytes).toBe(content.byteLength);
      const chunks: Buffer[] = [];
      for await (const chunk of opened.chunks()) chunks.push(chunk);
      expect(Buffer.concat(chunks).equals(content), name).toBe(true);
    }
    expect(await checkDigest(plain)).toBeUndefined();
    writeFileSync(`${plain}.sha256`, `${sha256(content)}  plain.img\n`);
    expect(await checkDigest(plain)).toBe('beside');
    await expect(checkDigest(plain, '0'.repeat(64))).rejects.toMatchObject({ code: 'IMAGE_UNUSABLE' });
    // Truncated, like an interrupted download.
    writeFileSync(at('cut.xz'), readFileSync(`${plain}.xz`).subarray(0, 1_000_000));
    await expect(openImage(at('cut.xz'))).rejects.toMatchObject({ code: 'IMAGE_UNUSABLE' });
  });

  it.each([
    ['the root disk', { name: 'sda', mountpoint: '/' }, /system/],
    ['a RAM disk', { name: 'zram0' }, /RAM disk/],
  ])('is never %s, even with every confirmation', async (_what, device, reason) => {
    // The target is a plain file that stat and lsblk report as a removable disk.
    const bin = realpathSync(mkdtempSync(at('lsblk-')));
    const path = join(bin, 'disk');
    writeFileSync(path, 'untouched');
    const { ino } = statSync(path);
    const { isFile } = Stats.prototype;
    vi.spyOn(Stats.prototype, 'isFile').mockImplementation(function (this: Stats) {
      return this.ino !== ino && isFile.call(this);
    });
    vi.spyOn(Stats.prototype, 'isBlockDevice').mockImplementation(function (this: Stats) {
      return this.ino === ino;
    });
    const disk = { path, size: 2 ** 30, type: 'disk', rm: true, ro: false, hotplug: true, ...device };
    writeFileSync(join(bin, 'lsblk'), `#!/bin/sh\necho '${JSON.stringify({ blockdevices: [disk] })}'\n`, {
      mode: 0o755,
    });
    vi.stubEnv('PATH', `${bin}${delimiter}${PEER_PATH}`);
    onTestFinished(() => void vi.unstubAllEnvs());

    const flashed = flash(
      image,
      path,
      options({ yes: true, allowVirtual: true }),
      answering(`${disk.name} ${disk.size}`),
    );
    const error = await flashed.catch((thrown: unknown) => thrown);
    expect(exitCodeOf(error)).toBe(4);
    expect(String(error)).toContain(path);
    expect(String(error)).toMatch(reason);
    expect(readFileSync(path, 'utf8')).toBe('untouched');
  });

  const loop = spawnSync('losetup', ['--find'], { env, encoding: 'utf8' }).stdout?.trim() ?? '';
  const hasLoop = process.getuid?.() === 0 && loop !== '' && statSync(loop, { throwIfNoEntry: false }) !== undefined;
  it.skipIf(!hasLoop)('may be a real block device (needs root and a free loop device)', async () => {
    writeFileSync(at('disk'), Buffer.alloc(50 * 1024 * 1024));
    const device = execFileSync('losetup', ['--find', '--show', at('disk')], { env, encoding: 'utf8' }).trim();
    try {
      const answers = answering(`${device.slice('/dev/'.length)} ${50 * 1024 * 1024}`);
      await expect(flash(image, device, options(), answers)).rejects.toThrow('--allow-virtual');
      await outputOf(() => flash(image, device, options({ allowVirtual: true }), answers));
      expect(await verifyCard(device)).toMatchObject({ node: 'kitchen' });
    } finally {
      execFileSync('losetup', ['--detach', device], { env });
    }
    expect(fatFiles(at('disk'))).toContain('lattice/install.sh');
  });
});

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PEER_PATH } from '../../support/peers.ts';

const MIB = 1024 * 1024;
const env = { ...process.env, PATH: PEER_PATH, MTOOLS_SKIP_CHECK: '1' };

/** Offset of the boot partition, as in a real image. */
export const BOOT_OFFSET = 4 * MIB;

const COMMAND_LINE =
  'console=serial0,115200 console=tty1 root=PARTUUID=4e639091-02 rootfstype=ext4 fsck.repair=yes rootwait';
const CONFIG =
  '# For more options and information see\n# http://rptl.io/configtxt\ndtparam=audio=on\n\n[cm5]\ndtoverlay=dwc2,dr_mode=host\n';

/** The boot files that distinguish the three kinds of image. */
export const BOOT_FILES: Record<'cloud-init' | 'firstrun' | 'rpi-preseed', Record<string, string>> = {
  'cloud-init': {
    'cmdline.txt': `${COMMAND_LINE} resize\n`,
    'config.txt': CONFIG,
    'user-data': '#cloud-config\n',
    'meta-data': 'instance_id: rpios-image\n',
    'network-config': '# Some additional examples are commented out below\n',
  },
  firstrun: {
    'cmdline.txt': `${COMMAND_LINE} quiet init=/usr/lib/raspberrypi-sys-mods/firstboot\n`,
    'config.txt': CONFIG.replaceAll('\n', '\r\n'),
  },
  'rpi-preseed': {
    'cmdline.txt': `${COMMAND_LINE} resize\n`,
    'config.txt': CONFIG,
    'rpi-preseed.toml': 'config_version = "1.0"\n',
  },
};

/** Builds an image in Raspberry Pi OS's layout with Debian's tools: an MBR, a FAT32 boot partition and a system partition. */
export async function makePiImage(path: string, files: Record<string, string>, bootMib = 40): Promise<string> {
  const rest = randomBytes(3 * MIB);
  const file = await open(path, 'w');
  await file.truncate(BOOT_OFFSET + bootMib * MIB);
  await file.write(rest, 0, rest.length, BOOT_OFFSET + bootMib * MIB);
  await file.close();
  const table = `label: dos\nlabel-id: 0x4e639091\nstart=8192, size=${bootMib * 2048}, type=c\ntype=83\n`;
  execFileSync('sfdisk', ['--quiet', path], { env, input: table, stdio: ['pipe', 'ignore', 'ignore'] });
  const sectors = String(BOOT_OFFSET / 512);
  execFileSync('mkfs.fat', ['-F', '32', '-s', '1', '--offset', sectors, path, String(bootMib * 1024)], {
    env,
    stdio: 'ignore',
  });
  for (const [name, text] of Object.entries(files)) {
    const from = join(path, '..', `.${name}`);
    await writeFile(from, text);
    execFileSync('mcopy', ['-i', `${path}@@${BOOT_OFFSET}`, from, `::${name}`], { env });
  }
  return path;
}

/** A file of the boot partition, read by mtools. */
export function fatFile(image: string, path: string): Buffer {
  return execFileSync('mtype', ['-i', `${image}@@${BOOT_OFFSET}`, `::${path}`], { env, maxBuffer: 256 * MIB });
}

/** Lists the boot partition's files with mtools. */
export function fatFiles(image: string): string[] {
  const listing = execFileSync('mdir', ['-/', '-b', '-i', `${image}@@${BOOT_OFFSET}`, '::'], { env, encoding: 'utf8' });
  return listing
    .split('\n')
    .filter((line) => line !== '' && !line.endsWith('/'))
    .map((line) => line.replace('::/', ''));
}

/** Runs fsck.fat on the boot partition, and throws with its output if it is not clean. */
export async function checkFat(image: string, bootMib = 40): Promise<void> {
  const partition = `${image}.fat`;
  const count = `count=${bootMib}`;
  execFileSync('dd', [`if=${image}`, `of=${partition}`, 'bs=1M', `skip=${BOOT_OFFSET / MIB}`, count], {
    stdio: 'ignore',
  });
  execFileSync('fsck.fat', ['-n', '-v', partition], { env, encoding: 'utf8' });
}

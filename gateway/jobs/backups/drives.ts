import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { access, constants, realpath, stat, statfs } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errnoOf, LatticeError } from '../../../core/base/errors/index.ts';
import { isSameDisk } from '../../../core/base/files/index.ts';
import type { Drive } from '../../../core/operations/backups.ts';

const NETWORK = /^(nfs4?|cifs|smb3|ceph|9p|virtiofs|fuse\.(sshfs|rclone|s3fs|glusterfs))$/;

type Mount = { path: string; device: string; fileSystem: string; source: string };

const isWithin = (path: string, folder: string): boolean => join(path, '/').startsWith(join(folder, '/'));

/** The fields of each line of a file in the format of fstab(5). None if it cannot be read. */
function tableOf(file: string): string[][] {
  const decoded = (field: string) =>
    field.replace(/\\(\d{3})/g, (_, octal) => String.fromCharCode(Number(`0o${octal}`)));
  try {
    return (readFileSync(file, 'utf8').match(/^[ \t]*[^#\s].*/gm) ?? []).map((line) =>
      line.trim().split(/\s+/).map(decoded),
    );
  } catch {
    return [];
  }
}

function mounts(): Mount[] {
  return tableOf('/proc/self/mountinfo').map(([, , device = '', , path = '', ...rest]) => {
    const [fileSystem = '', source = ''] = rest.slice(rest.indexOf('-') + 1);
    return { path, device, fileSystem, source };
  });
}

function mountOf(path: string): Mount | undefined {
  return mounts()
    .filter((mount) => isWithin(path, mount.path))
    .sort((a, b) => a.path.length - b.path.length)
    .at(-1);
}

/** The whole disks below a block device in sysfs, through partitions, LUKS, LVM and RAID. */
function disksBelow(link: string): string[] {
  const device = realpathSync(link);
  if (existsSync(join(device, 'partition'))) return disksBelow(dirname(device));
  const below = readdirSync(join(device, 'slaves')).flatMap((name) => disksBelow(join(device, 'slaves', name)));
  return below.length > 0 ? below : [device].filter((each) => !/\/z?ram\d+$/.test(each));
}

/** The disks that hold a mounted file system; none if it is in memory. */
function disksOf(mount: Mount | undefined): string[] {
  if (mount === undefined) return [];
  const { device, fileSystem, source } = mount;
  if (fileSystem === 'zfs') return source.split('/', 1);
  // Looks the device up by number, or else by name, since Btrfs reports no real device number.
  const link = [`/sys/dev/block/${device}`, `/sys/class/block/${basename(source) || '-'}`].find(existsSync);
  if (link !== undefined) return disksBelow(link);
  return NETWORK.test(fileSystem) || source.startsWith('/dev/') ? [source] : [];
}

function isApart(mount: Mount | undefined, path: string): boolean {
  const shared = disksOf(mountOf(path));
  return disksOf(mount).some((disk) => !shared.includes(disk));
}

/** Whether the folder would outlive the disk of the data folder. */
export async function isOffDisk(folder: string, meshDir: string): Promise<boolean> {
  const mount = mountOf(await realpath(folder));
  return mount === undefined ? !(await isSameDisk(folder, meshDir)) : isApart(mount, await realpath(meshDir));
}

export async function listDrives(meshDir: string): Promise<Drive[]> {
  const data = await realpath(meshDir);
  const drives = [...new Map(mounts().map((mount) => [mount.path, mount])).values()]
    .filter(({ path, fileSystem }) => fileSystem !== 'squashfs' && !isWithin(path, '/boot'))
    .filter((mount) => isApart(mount, data) && isApart(mount, '/'));
  return Promise.all(
    drives.map(async ({ path, fileSystem }) => {
      // Skips statfs on a network drive: if its server is down, the call would block a thread that the node's own file I/O needs.
      if (NETWORK.test(fileSystem)) return { path, fileSystem };
      const space = await statfs(path).catch(() => undefined);
      const sizes = space && { totalBytes: space.blocks * space.bsize, freeBytes: space.bavail * space.bsize };
      return { path, fileSystem, ...sizes, problem: await whyUnwritable(path) };
    }),
  );
}

export async function whyUnwritable(folder: string): Promise<string | undefined> {
  const errno = (path: string, mode: number) => access(path, mode).then(() => undefined, errnoOf);
  const code = await errno(`${folder}/`, constants.W_OK | constants.X_OK);
  if (code === undefined) return undefined;
  if (code === 'ENOENT') {
    const drive = mountOf(await resolved(folder))?.path ?? '';
    return /^\/(mnt|(run\/)?media)\//.test(drive) && !(await lacksDrive(folder))
      ? `it does not exist on the drive at ${drive}; if that is a new drive, create the folder or choose the drive again`
      : 'it does not exist on this node, or its disk is not mounted';
  }
  if (code === 'ENOTDIR') return 'it is not a folder';
  // The systemd unit created by `lattice service install` makes everything outside the data folder read-only.
  if (code === 'EROFS')
    return `it is read-only; for a service, add ReadWritePaths=-${await realpath(folder)} with \`systemctl edit\`, and restart it`;
  if (code !== 'EACCES' && code !== 'EPERM') return `its disk fails or was unplugged (${code})`;
  let closed: string | undefined;
  for (let path = folder; path !== dirname(path); path = dirname(path))
    if (await errno(path, constants.X_OK)) closed = path;
  const cause = closed ? `Lattice's user may not enter ${closed}` : "it is not writable by Lattice's user";
  return `${cause}; docs/backup.md says how to mount a drive for that user`;
}

export async function isMountPoint(folder: string): Promise<boolean> {
  return (await stat(folder)).dev !== (await stat(`${folder}/..`)).dev;
}

/** Returns a check that rejects once the folder is no longer on its present drive. */
export async function guardDrive(folder: string): Promise<() => Promise<void>> {
  const { dev } = await stat(folder);
  return async () => {
    if ((await stat(folder).catch(() => undefined))?.dev !== dev)
      throw new LatticeError('BACKUP_FAILED', `The drive of ${folder} dropped out during the backup.`);
  };
}

/** Follows the links in the part of the path that exists. Never synchronous: a network drive may hang. */
function resolved(path: string): Promise<string> {
  return realpath(path).catch(async () => join(await resolved(dirname(path)), basename(path)));
}

/** Whether /etc/fstab has a drive for the path, and it is not mounted. */
export async function isUnmounted(path: string, fstab = '/etc/fstab'): Promise<boolean> {
  const real = await resolved(path);
  const mounted = mountOf(real)?.path ?? real;
  return tableOf(fstab).some(([, point = '']) => isWithin(real, point) && !isWithin(mounted, point));
}

/** Whether the path is where a drive belongs, by /etc/fstab or by convention, and none is mounted there. */
export async function lacksDrive(path: string): Promise<boolean> {
  const real = await resolved(path);
  const [mount, parent] = [mountOf(real), /^\/(mnt|(run\/)?media)(?=\/)/.exec(real)?.[0]];
  return (await isUnmounted(path)) || Boolean(mount && parent && isWithin(parent, mount.path) && !isApart(mount, '/'));
}

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  fstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PEER_PATH } from './peers.ts';

/** `_IOR('X', 125, __u32)` and its flag. ext4 shares them with XFS. */
const EXT4_IOC_SHUTDOWN = 0x8004587d;
const EXT4_GOING_FLAGS_NOLOGFLUSH = 2;
/** Node.js has no ioctl. Perl gets the folder as its standard input. */
const SHUT_DOWN = `ioctl(STDIN, ${EXT4_IOC_SHUTDOWN}, $flags = pack('L', ${EXT4_GOING_FLAGS_NOLOGFLUSH})) or die $!`;

function run(program: string, ...args: string[]): void {
  execFileSync(program, args, { env: { ...process.env, PATH: PEER_PATH }, stdio: 'pipe' });
}

/** An ext4 file system in a sparse image, whose power a test can cut as xfstests' src/godown.c does. Needs root and a loop device. */
export class LoopDisk {
  readonly #scratch = realpathSync(mkdtempSync(join(tmpdir(), 'lattice-loop-')));
  readonly #image = join(this.#scratch, 'image');
  /** The mount point. */
  readonly folder = join(this.#scratch, 'disk');
  #isMounted = false;

  static create(): LoopDisk {
    const disk = new LoopDisk();
    try {
      mkdirSync(disk.folder);
      run('mkfs.ext4', '-q', disk.#image, '4G');
      disk.#mount();
      return disk;
    } catch (error) {
      disk.destroy();
      throw error;
    }
  }

  /** Why this machine cannot have one, or undefined if it can. */
  static obstacle(): string | undefined {
    if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'root on Linux';
    try {
      run('perl', '-e', '1');
      LoopDisk.create().destroy();
      return undefined;
    } catch (error) {
      return `perl, mkfs.ext4 and a loop device: ${String(error).replaceAll('\n', ' ')}`;
    }
  }

  /** Stops the file system without writing its cached data or its journal. Every later call on it fails, until `remount`. */
  async cutPower(): Promise<void> {
    const descriptor = openSync(this.folder, 'r');
    try {
      // The ioctl stops whichever file system the descriptor is on, which would be the machine's own if the image were not mounted.
      if (backingFileOf(descriptor) !== this.#image) throw new Error(`${this.folder} is not on ${this.#image}.`);
      const [code] = await once(spawn('perl', ['-e', SHUT_DOWN], { stdio: [descriptor, 'ignore', 'inherit'] }), 'exit');
      if (code !== 0) throw new Error(`EXT4_IOC_SHUTDOWN failed on ${this.folder}.`);
    } finally {
      closeSync(descriptor);
    }
  }

  /** After a cut, starts with an empty page cache and replays ext4's journal, as a boot does. */
  remount(): void {
    this.#unmount();
    // Mounts a copy. Another test's mount namespace may keep the stopped file system alive, and the same image would then bring it back.
    run('cp', '--sparse=always', this.#image, `${this.#image}.next`);
    renameSync(`${this.#image}.next`, this.#image);
    this.#mount();
  }

  destroy(): void {
    if (this.#isMounted) this.#unmount();
    rmSync(this.#scratch, { recursive: true });
  }

  #mount(): void {
    run('mount', '-t', 'ext4', '-o', 'loop', this.#image, this.folder);
    this.#isMounted = true;
  }

  #unmount(): void {
    run('umount', '--lazy', this.folder);
    this.#isMounted = false;
  }
}

/** The image behind an open file. Throws ENOENT if the file is not on a loop device. */
function backingFileOf(descriptor: number): string {
  const { dev } = fstatSync(descriptor);
  const [major, minor] = [(dev >> 8) & 0xfff, (dev & 0xff) | ((dev >>> 12) & 0xfff00)];
  return readFileSync(`/sys/dev/block/${major}:${minor}/loop/backing_file`, 'utf8').trimEnd();
}

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { open, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errnoOf, LatticeError } from '../errors/index.ts';
import { removeIfThere } from './atomic-write.ts';

/*
 * Node has no flock, so each holder creates a file named after its pid, start time and boot id, then looks for other such files.
 * Of two simultaneous contenders at least one sees the other, so both never proceed (both may fail; a supervisor restarts them).
 *
 * Names are never reused, so any process can remove a dead process's file without the race that a single lock file has.
 *
 * The file holds its folder's device and inode, which a copy of the folder does not share. An empty file counts in any folder.
 *
 * Processes in another container or on another host are not detected.
 */
const LOCK_NAME = /^lock-(\d+)-(\d+)-([0-9a-f]+)$/;

/** Resolves with the unlock function. Rejects with DATA_LOCKED. */
export async function lockDirectory(directory: string): Promise<() => Promise<void>> {
  const boot = (await machineBoot()) || '0';
  const name = `lock-${process.pid}-${(await startOf(process.pid)) ?? 0}-${boot}`;
  const path = join(directory, name);
  try {
    await (await open(path, 'wx')).close();
  } catch (error) {
    if (errnoOf(error) !== 'EEXIST') throw error;
    throw lockedError(directory, process.pid);
  }
  try {
    // Ignore a failed write: the empty file already acts as the lock, and a full disk must not prevent locking.
    await writeFile(path, identityOf(directory)).catch(() => {});
    for (const other of await readdir(directory)) {
      const match = LOCK_NAME.exec(other);
      if (match === null || other === name) continue;
      const pid = Number(match[1]);
      if (match[3] === boot && !isCopied(directory, other) && (await isAlive(pid, Number(match[2]))))
        throw lockedError(directory, pid);
      await removeIfThere(join(directory, other));
    }
  } catch (error) {
    await removeIfThere(path);
    throw error;
  }
  return () => removeIfThere(path);
}

/**
 * Whether the folder has a lock file, even one whose process has died, unless `isLive` is set (Linux only). Lock files copied from another
 * folder do not count. False if the folder is unreadable.
 */
export function hasLock(directory: string, { isLive = false } = {}): boolean {
  try {
    return readdirSync(directory).some((name) => {
      const [, pid, start] = LOCK_NAME.exec(name) ?? [];
      if (pid === undefined || isCopied(directory, name)) return false;
      return !isLive || start === '0' || startIn(readFileSync(`/proc/${pid}/stat`, 'latin1')) === Number(start);
    });
  } catch {
    return false;
  }
}

function identityOf(directory: string): string {
  const { dev, ino } = statSync(directory, { bigint: true });
  return `${dev}:${ino}\n`;
}

function isCopied(directory: string, name: string): boolean {
  try {
    const identity = readFileSync(join(directory, name), 'latin1');
    return /^\d+:\d+\n$/.test(identity) && identity !== identityOf(directory);
  } catch {
    return false;
  }
}

function lockedError(directory: string, pid: number): LatticeError {
  return new LatticeError('DATA_LOCKED', `Process ${pid} is using ${directory}.`);
}

async function isAlive(pid: number, start: number): Promise<boolean> {
  const startNow = await startOf(pid);
  if (startNow !== undefined) return startNow === start;
  if (process.platform === 'linux') return false;
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return errnoOf(error) === 'EPERM';
  }
}

/**
 * A process's start time in clock ticks since boot; undefined if it is gone or a zombie. See field 22 of stat in proc(5); field 2
 * may contain spaces and brackets, so count from the last bracket.
 */
export function startOf(pid: number): Promise<number | undefined> {
  return readFile(`/proc/${pid}/stat`, 'latin1').then(startIn, () => undefined);
}

function startIn(stat: string): number | undefined {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return fields[0] === 'Z' || fields[0] === 'X' ? undefined : Number(fields[19]);
}

/** The boot id as 16 hex digits; empty except on Linux. */
export async function machineBoot(): Promise<string> {
  try {
    return (await readFile('/proc/sys/kernel/random/boot_id', 'latin1')).replace(/[^0-9a-f]/g, '').slice(0, 16);
  } catch {
    return '';
  }
}

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { open, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errnoOf, LatticeError } from '../errors/index.ts';
import { isRunning, removeIfThere } from './atomic-write.ts';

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
  const name = `lock-${process.pid}-${readStart(process.pid) ?? 0}-${boot}`;
  const path = join(directory, name);
  try {
    await (await open(path, 'wx')).close();
  } catch (error) {
    if (errnoOf(error) !== 'EEXIST') throw error;
    throw lockedError(directory, name);
  }
  try {
    // Ignore a failed write: the empty file already acts as the lock, and a full disk must not prevent locking.
    await writeFile(path, identityOf(directory)).catch(() => {});
    for (const other of await readdir(directory)) {
      const match = LOCK_NAME.exec(other);
      if (match === null || other === name) continue;
      const pid = Number(match[1]);
      if (mayBeSameBoot(match[3], boot) && !isCopied(directory, other) && mayBeAlive(pid, Number(match[2])))
        throw lockedError(directory, other);
      await removeIfThere(join(directory, other));
    }
  } catch (error) {
    await removeIfThere(path);
    throw error;
  }
  return () => removeIfThere(path);
}

/**
 * Whether the folder has a lock file, even one whose process has died, unless `isLive` is set. Lock files copied from another
 * folder do not count. False if the folder is unreadable.
 */
export function hasLock(directory: string, { isLive = false } = {}): boolean {
  try {
    return readdirSync(directory).some((name) => {
      const [, pid, start] = LOCK_NAME.exec(name) ?? [];
      if (pid === undefined || isCopied(directory, name)) return false;
      return !isLive || mayBeAlive(Number(pid), Number(start));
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

function lockedError(directory: string, name: string): LatticeError {
  const [, pid, start] = LOCK_NAME.exec(name) ?? [];
  // Without a start time to compare, a reused pid looks like the holder.
  const isCertain = start !== '0' && readStart(process.pid) !== undefined;
  const advice = isCertain ? '' : ` If no Lattice process runs there, delete ${join(directory, name)}.`;
  return new LatticeError('DATA_LOCKED', `Process ${pid} is using ${directory}.${advice}`);
}

/** A lock's boot id is '0' if its holder could not read one. */
export function mayBeSameBoot(one: string | undefined, other: string): boolean {
  return one === other || one === '0' || other === '0';
}

/** Whether a lock's holder may still run. If it had no /proc (`start` is 0), or this process has none, any process with its pid counts. */
export function mayBeAlive(pid: number, start: number): boolean {
  if (readStart(process.pid) === undefined) return isRunning(pid);
  return start === 0 ? readStart(pid) !== undefined : readStart(pid) === start;
}

/**
 * A process's start time in clock ticks since boot; undefined if it is gone or a zombie, or without /proc. See field 22 of stat in
 * proc(5); field 2 may contain spaces and brackets, so count from the last bracket.
 */
export async function startOf(pid: number): Promise<number | undefined> {
  return readStart(pid);
}

function readStart(pid: number): number | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return fields[0] === 'Z' || fields[0] === 'X' ? undefined : Number(fields[19]);
  } catch {
    return undefined;
  }
}

/** The boot id as 16 hex digits; empty except on Linux. */
export async function machineBoot(): Promise<string> {
  try {
    return (await readFile('/proc/sys/kernel/random/boot_id', 'latin1')).replace(/[^0-9a-f]/g, '').slice(0, 16);
  } catch {
    return '';
  }
}

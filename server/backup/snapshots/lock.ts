import { hash, randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { machineBoot, mayBeAlive, mayBeSameBoot, startOf } from '../../../core/base/files/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { Target } from './target.ts';

/**
 * A backup target has no atomic operation, so a run writes an empty lock file and then looks for other lock files, as `lockDirectory` does.
 * A lock from this machine expires when its process ends; a lock from another machine expires when it is not renewed. A wrong clock can
 * make another run remove a live lock, so the holder checks its lock before it removes a file or writes a manifest.
 */
const NAME = /^lock-([0-9a-f]{8})-([0-9a-f]+)-(\d+)-(\d+)-(\d+)-[0-9a-f]{8}(\..*(?:tmp|partial))?$/;
const RENEW_MS = 5 * 60_000;
const STALE_MS = 30 * 60_000;
const held = new Set<string>();

/** Identifies this machine by /etc/machine-id and its host name. Empty if there is no machine id, as in a container. */
export function machineId(): string {
  const id = existsSync('/etc/machine-id') ? readFileSync('/etc/machine-id', 'latin1').trim() : '';
  return id && `${id}/${hostname()}`;
}

/** Runs `work` as the target's only writer. Rejects with DATA_LOCKED. */
export async function withLock<T>(target: Target, clock: Clock, work: (locked: Target) => Promise<T>): Promise<T> {
  const [machine, boot] = [hash('sha256', machineId() || hostname()).slice(0, 8), (await machineBoot()) || '0'];
  const ownStart = await startOf(process.pid);
  const holder = `lock-${machine}-${boot}-${process.pid}-${ownStart ?? 0}`;
  const remedy = `Try again when it has ended. The lock of a dead machine ends after ${STALE_MS / 60_000} minutes.`;
  const busy = () => new LatticeError('DATA_LOCKED', `Another backup is writing to ${target.title}.`, { remedy });
  const names: string[] = [];
  let renewedMs = 0;
  const add = async (): Promise<void> => {
    const name = `${holder}-${Math.round(clock.wallMs())}-${randomBytes(4).toString('hex')}`;
    renewedMs = clock.monotonicMs();
    held.add(name);
    names.push(name);
    await target.write(name, Buffer.alloc(0));
  };
  const release = async (name: string): Promise<void> => {
    held.delete(name);
    await target.remove(name).catch(() => {});
  };
  const check = async (isNeeded: boolean): Promise<void> => {
    const isDue = clock.monotonicMs() - renewedMs > RENEW_MS;
    if (isDue) await add();
    if ((isDue || isNeeded) && !(await target.read(names[0] as string))) {
      // If the drive has disconnected, this call reports that, instead of a misleading lock error.
      await target.list();
      throw busy();
    }
    if (isDue) await release(names.shift() as string);
  };
  try {
    await add();
    for (const name of (await target.list()).keys()) {
      const [, itsMachine, itsBoot, pid, start, atMs] = NAME.exec(name) ?? [];
      if (itsMachine === undefined || names.includes(name)) continue;
      let isLive = Math.abs(clock.wallMs() - Number(atMs)) < STALE_MS;
      if (itsMachine === machine) {
        // Without /proc, a reused pid looks like the holder, so such a lock also expires.
        if (start !== '0' && ownStart !== undefined) isLive = true;
        isLive &&= mayBeSameBoot(itsBoot, boot) && mayBeAlive(Number(pid), Number(start));
      }
      if (name.startsWith(`${holder}-`) ? held.has(name.split('.')[0] as string) : isLive) throw busy();
      await target.remove(name);
    }
    return await work({
      title: target.title,
      list: () => target.list(),
      read: (name) => check(false).then(() => target.read(name)),
      write: (name, bytes) => check(!name.endsWith('.data')).then(() => target.write(name, bytes)),
      remove: (name) => check(true).then(() => target.remove(name)),
      close: async () => {},
    });
  } finally {
    for (const name of names) await release(name);
  }
}

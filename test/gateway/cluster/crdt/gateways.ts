import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pino from 'pino';
import { onTestFinished } from 'vitest';
import { systemRandom } from '../../../../core/base/random/index.ts';
import { HlcClock, systemClock } from '../../../../core/base/time/index.ts';
import { SharedState, type SharedStateOptions, type SyncMessage } from '../../../../gateway/cluster/crdt/index.ts';

export async function folder(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'lattice-state-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  return directory;
}

/** The gateways that can reach each other, by name. */
export const open = new Map<string, SharedState>();

/** A gateway's shared state on a real disk. */
export async function gateway(
  name: string,
  directory: string,
  options: Partial<SharedStateOptions> = {},
): Promise<SharedState> {
  const shared = await SharedState.open({
    site: 'north',
    name,
    directory,
    clock: systemClock,
    random: systemRandom(),
    log: pino({ level: 'silent' }),
    hlc: new HlcClock({ clock: systemClock }),
    link: { send: (to, message: SyncMessage) => setImmediate(() => open.get(to)?.receive(name, message)) },
    flushIntervalMs: 5,
    pullIntervalMs: 100,
    docsMax: 5_000,
    isAgreed: () => true,
    ...options,
  });
  open.set(name, shared);
  onTestFinished(async () => {
    open.delete(name);
    await shared.stop();
  });
  shared.start();
  return shared;
}

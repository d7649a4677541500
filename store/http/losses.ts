import { hash } from 'node:crypto';
import { join } from 'node:path';
import { z } from 'zod';
import { shellQuote } from '../../core/command/pasteable-command.ts';
import { stateFile } from '../../core/files/index.ts';
import type { Loss } from '../engine/index.ts';
import type { StoreAppDeps } from './deps.ts';

/** Where and when this store was last copied to a snapshot while it had lost nothing. */
export const lastSnapshotOf = ({ dataDir }: StoreAppDeps) =>
  stateFile(join(dataDir, 'indexes', 'snapshot'), z.object({ target: z.string(), atMs: z.number() }));

/** Changes when the loss grows, so that a restore ends only the loss that it has seen. */
export const idOf = ({ text, parts }: Loss): string => hash('sha256', `${parts} ${text}`);

/** A sentence for each loss, with its remedies. */
export async function problemsOf(deps: StoreAppDeps): Promise<string[]> {
  const [losses, { shared }] = [deps.engine.damage.losses(), deps];
  const last = losses[0] && (await lastSnapshotOf(deps).load());
  return losses.map(({ text, holes, extents }) => {
    const isSaved = last && holes && (extents?.some(({ fromNs }) => Number(fromNs) / 1e6 < last.atMs) ?? true);
    const restore = isSaved
      ? `Bring the readings back with \`lattice restore ${shellQuote(last.target)} --readings\`, or`
      : 'Restore a backup (from snapshots, with `--readings`), or';
    const remedy = shared ? `It is being restored from the other stores. If none has it: ${restore}` : restore;
    return `${shared?.own.name ?? 'The store'} has lost data: ${text} ${remedy} accept the loss: lattice gap ack damage`;
  });
}

import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { Span } from '../../../../core/base/time/index.ts';
import { ALL_TIME, type PointEdit } from '../../../../core/history/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import { isBeyondRetention, type WriteResult } from '../../../outputs/index.ts';

/**
 * A temporary measurement for stores that can delete only whole points or series. It holds the readings that must survive such a deletion.
 * They already have the edit applied, so it is always safe to write them back.
 */
export const STAGED = 'lattice_staged';
export const ALWAYS: Span = [0, ALL_TIME.toMs];

/** An edit as the hub applies it. A deletion lists device names, not patterns. A rename or merge covers `fromMs` up to `atMs`. */
export type HubEdit = PointEdit & { fromMs?: number };

/** Changes a site's readings in one store. Each method is idempotent, and rejects with the store's errors. */
export interface Editor {
  apply(site: string, edit: HubEdit, signal: AbortSignal): Promise<void>;
  remove(site: string, points: readonly Point[], signal: AbortSignal): Promise<void>;
  /** Writes back the staged readings of an interrupted change. Call it before the next one. */
  recover(site: string, signal: AbortSignal): Promise<void>;
  close(): Promise<unknown>;
}

export type InEach = (change: (editor: Editor) => Promise<void>) => Promise<void>;
export type Rewrite = (inEach: InEach, signal: AbortSignal) => Promise<void>;

export function assertStored({ rejected }: WriteResult): void {
  const refusal = rejected.find(({ reason }) => !isBeyondRetention(reason));
  if (refusal !== undefined) throw new LatticeError('STORE_REJECTED', refusal.reason);
}

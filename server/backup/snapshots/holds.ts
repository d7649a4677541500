import { DAY_MS } from '../../../core/base/time/units.ts';
import { isDamaged } from './copy.ts';
import type { Manifest } from './manifest.ts';

/* Thinning assumes that a snapshot has the readings of those before it. Where the site has lost readings, the last copy is held instead. */

export const idOf = ({ number, createdMs }: Pick<Manifest, 'number' | 'createdMs'>): string =>
  `${number}-${Math.round(createdMs).toString(36)}`;

export interface Lineage {
  /** The ids of the snapshots that the site remembers. Undefined if it could not be asked. */
  known?: string[] | undefined;
  /** When the data folder was restored. Used only where the site's memory cannot decide. */
  restoredMs?: number | undefined;
}

const filesOf = (snapshot: Manifest | undefined, damaged: boolean): string[] =>
  snapshot?.stores.flatMap(({ name, files }) =>
    files.filter((file) => isDamaged(file) === damaged).map(({ id }) => `${name}/${id}`),
  ) ?? [];

/** The first of `all`, which is newest first, and the newest snapshots with what that one lacks. */
export function lastCopies(all: readonly Manifest[]): Manifest[] {
  const intact = filesOf(all[0], true).map((file) => all.find((one) => filesOf(one, false).includes(file)));
  return [all[0], all.find(({ missing }) => missing.length === 0), ...intact].flatMap((one) => one ?? []);
}

/** The numbers of the `earlier` snapshots to hold: the last before each restore or accepted loss, until their readings have expired. */
export function heldOf(earlier: readonly Manifest[], next: Manifest, { known, restoredMs = 0 }: Lineage): number[] {
  const [previous] = earlier;
  if (previous === undefined) return [];
  const held = new Set(earlier.find((one) => one.held)?.held);
  const hold = (all: readonly Manifest[]): void => {
    for (const { number } of lastCopies(all)) held.add(number);
  };
  if (!known || !previous.isReported) hold(earlier.filter(({ createdMs }) => createdMs < restoredMs));
  else if (!known.includes(idOf(previous))) hold(earlier);
  if (next.stores.some(({ lossMs }) => lossMs && !previous.stores.some((old) => old.lossMs === lossMs))) hold(earlier);
  // Takes the earliest of several times, so that a jump of the clock releases nothing.
  const nowMs = Math.min(next.createdMs, ...earlier.slice(0, 7).map(({ createdMs }) => createdMs));
  const oldestMs = nowMs - (next.retentionDays ?? Infinity) * DAY_MS;
  return earlier
    .filter(({ number, createdMs }) => held.has(number) && createdMs > oldestMs)
    .map(({ number }) => number);
}

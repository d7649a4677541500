import { minus, union } from '../../../../core/base/time/index.ts';
import { msOf } from '../../../../core/history/index.ts';
import { byKey, keyOf } from '../../../../core/hub/history.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import { conflicts, hourOf, named, only, storedAt } from './pages.ts';
import { type Deletion, deviceOf } from './records.ts';
import type { Page, Vault } from './vault.ts';

/**
 * An undo removes and restores readings in batches of about this many points. The batches are large because, in VictoriaMetrics, each call
 * to remove readings rewrites the device's entire history.
 */
const BATCH_POINTS = 50_000;

export interface UndoOptions {
  vault: Vault;
  /** The renames made since the deletion. Restored readings are written under the devices' new names. */
  renames: Deletion[];
  floorMs: number;
  signal: AbortSignal;
  remove(points: Point[]): Promise<void>;
  write(points: Point[]): Promise<void>;
}

/**
 * Undoes a deletion from its pages (the copies of the affected points that the vault saved), newest first. It is safe to run twice.
 * Resolves with the number of saved readings in those pages.
 */
export async function revert(deletion: Deletion, options: UndoOptions): Promise<number> {
  const { vault, renames, signal } = options;
  const [refs, isNumeric] = [await vault.list(deletion), Boolean(vault.archive.victoria)];
  const renamed = (point: Point): Point =>
    renames.reduce((one, { devices, to = '' }) => (devices[0] === deviceOf(one) ? named(one, to) : one), point);
  async function* pages(isRollup: boolean): AsyncGenerator<Page & { added: Point[] }> {
    for (const ref of refs.filter(({ policy }) => Boolean(policy) === isRollup)) {
      signal.throwIfAborted();
      const page = await vault.get(deletion, ref);
      if (page) yield { ...page, before: page.before.map(renamed), added: page.added?.map(renamed) ?? [] };
    }
  }
  let [found, before, added] = [0, new Map<string, Point[]>(), [] as Point[]];
  for await (const page of pages(false)) {
    found += page.before.length;
    added = added.concat(page.added);
    for (const point of page.added) before.delete(keyOf(point, isNumeric));
    for (const [key, same] of byKey(page.before, isNumeric)) before.set(key, same);
    if (before.size + added.length < BATCH_POINTS) continue;
    await revertReadings(before, added, options);
    [before, added] = [new Map(), []];
  }
  await revertReadings(before, added, options);
  // Rollups are restored last, since removing a reading also removes its rollups.
  for await (const page of pages(true)) await revertRollups(deletion.site, page, options);
  return found;
}

async function revertReadings(before: Map<string, Point[]>, added: Point[], { vault, remove, write }: UndoOptions) {
  const isNumeric = Boolean(vault.archive.victoria);
  const held = byKey(await storedAt(vault.archive, [...before.values()].flat()), isNumeric);
  const gone = byKey(added, isNumeric);
  const points = [...before].flatMap(([key, same]) => {
    const present = gone.has(key) ? [] : (held.get(key) ?? []);
    const fields = Object.assign({}, ...present.map((one) => one.fields));
    // VictoriaMetrics would keep both the old and the new sample. So a conflicting value is removed first, and an equal one is not
    // rewritten.
    if (conflicts(same, present, isNumeric)) gone.set(key, present);
    else if (isNumeric) return same.map((one) => only(one, (field) => !(field in fields)));
    return same.map((one) => ({ ...one, fields: { ...fields, ...one.fields } }));
  });
  if (gone.size > 0) await remove([...gone.values()].flat());
  await write(points.filter(hasFields));
}

async function revertRollups(
  site: string,
  { policy, before, added = [], isBacked }: Page,
  { vault, floorMs }: UndoOptions,
) {
  for (const [device, hours] of Map.groupBy(added, deviceOf)) {
    // Deletes rollups only in the hours that have no raw readings left. The rollup job recomputes the other hours from their readings.
    const filled = (await storedAt(vault.archive, hours, { spanOf: hourOf })).map(hourOf);
    for (const span of minus(union(hours.map(hourOf), [], hours.length), filled))
      await vault.delete({ tags: { site: [site], device: [device] } }, span);
  }
  await vault.write(
    before.filter((point) => hasFields(point) && (!isBacked || msOf(point) < floorMs)),
    policy,
  );
}

const hasFields = ({ fields }: Point): boolean => Object.keys(fields).length > 0;

import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import type { SnapshotReport } from '../../../core/operations/backups.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { KeyValue } from '../../cluster/coordination/index.ts';
import { KEY } from './setting.ts';

/*
 * The site's memory of its snapshots, to which every run reports before it copies and before it removes anything. A snapshot that the site
 * remembers and the folder lacks has vanished. One that the folder has and the site does not remember is from before a restore.
 */
export const INVENTORY_KEY = `${KEY}/inventory`;
const [FOLDERS_MAX, FAULTS_MAX] = [12, 1_100];

const ids = z.array(z.string()).default([]);
const folderSchema = z.looseObject({
  /** Drives that take turns at one path have a record each. */
  place: z.string(),
  key: z.string(),
  isScheduled: z.boolean(),
  /** The latest run's snapshot. It is saved first, so that a site restored from that snapshot remembers it. */
  taking: z.string(),
  hasEnded: z.boolean().optional(),
  kept: ids,
  /** Damaged or vanished snapshots, until they are intact again or acknowledged. */
  faults: ids,
  acknowledged: ids,
});
export type Inventory = z.output<typeof folderSchema>[];

const without = (all: string[], others: string[]): string[] => [...new Set(all)].filter((id) => !others.includes(id));

export const inventoryIn = (records: readonly Pick<KeyValue, 'key' | 'value'>[]): Inventory =>
  tryParseJson(records.find(({ key }) => key === INVENTORY_KEY)?.value ?? '', z.array(folderSchema)) ?? [];

/** The reporting folder comes first in the result. */
export function withReport(inventory: Inventory, { present, end, ...run }: SnapshotReport): Inventory {
  const all = structuredClone(inventory);
  const here = all.filter(({ place, key }) => place === run.place && key === run.key);
  const [found] = [run.taking, ...present].flatMap((id) =>
    here.filter(({ kept, taking }) => id === taking || kept.includes(id)),
  );
  // Only a scheduled folder is expected to stay: a script may empty its own before each run. A drive with other
  // snapshots of this site has not been emptied, but has taken its turn.
  const fresh = folderSchema.parse({ ...run, kept: run.isScheduled && !present[0] ? here[0]?.kept : [] });
  const folder = found ?? here.find(({ hasEnded }) => !hasEnded) ?? fresh;
  if (end) {
    // An unreadable manifest has a file pattern in place of an id, so it is a fault only while runs report it.
    for (const each of here) each.faults = each.faults.filter((id) => !id.endsWith('*'));
    folder.acknowledged = folder.acknowledged.filter((id) => end.damaged.includes(id));
    folder.faults = without([...folder.faults, ...folder.kept, ...end.damaged], folder.acknowledged);
    for (const each of [folder, ...here]) each.faults = without(each.faults, end.intact).slice(-FAULTS_MAX);
    Object.assign(folder, { kept: end.kept, hasEnded: true });
  } else {
    if (present.includes(folder.taking)) folder.kept = without([folder.taking, ...folder.kept], []);
    // A run that the site does not remember may have removed snapshots.
    if (found && !folder.kept.includes(present[0] ?? ''))
      folder.kept = folder.kept.filter((id) => present.includes(id));
  }
  const rank = (one: Inventory[number]): number => Number(one.faults.length > 0) + Number(one.isScheduled);
  const others = all.filter((one) => one !== folder).sort((a, b) => rank(b) - rank(a));
  return [{ ...folder, ...run }, ...others].slice(0, FOLDERS_MAX);
}

/** The ids that the site remembers, at any place, since a drive may be mounted at another path. */
export const knownIn = (inventory: Inventory): string[] => inventory.flatMap(({ kept }) => kept);

export const acknowledged = (folder: Inventory[number]): Inventory[number] => ({
  ...folder,
  faults: [],
  acknowledged: [...folder.acknowledged, ...folder.faults],
});

export function damageIn(inventory: Inventory): Finding | undefined {
  const places = new Set(inventory.filter(({ faults }) => faults.length > 0).map(({ place }) => place));
  if (places.size === 0) return undefined;
  return findingOf('BACKUP_FAILED', { aspect: 'backup-damage' }, { places: [...places].join(' and ') });
}

import { existsSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { z } from 'zod';
import { tryParseJson } from '../bytes/index.ts';
import type { ErrorCode } from '../errors/index.ts';
import { serial } from '../structures/index.ts';
import { readProtectedFileSync, writeProtectedFile } from './protected-file.ts';

/*
 * A data loss, saved as a notice in the process's folder until an operator acknowledges it. Recovery replaces the damaged file,
 * so without the notice the next start would find nothing wrong.
 */

export interface Damage {
  code: ErrorCode;
  /** Empty if the loss is not that of a file on this node. */
  file: string;
  /** A sentence that describes the loss. */
  lost: string;
  /** For a loss that grows: its notice replaces an earlier one with this id. */
  id?: string;
}

const FILE = 'damage.json';
/** The most damage notices kept. Further ones are dropped, since the process is already reported as damaged. */
const NOTICES_MAX = 20;
const noticeSchema = z.object({ code: z.string(), file: z.string(), lost: z.string(), id: z.string().exactOptional() });
const fileSchema = z.object({ notices: z.array(noticeSchema).min(1) });
type Notice = z.infer<typeof noticeSchema>;

type DamageProblem = {
  code: string;
  reason: string;
  subject: Omit<Notice, 'code' | 'id'>;
  values?: { aspect: 'loss' };
};

const UNREADABLE: Notice = { code: 'DATA_DAMAGED', file: FILE, lost: 'The record of an earlier loss is unreadable.' };

/** Notices not yet saved (the disk may be full), by folder. */
const unsaved = new Map<string, Notice[]>();
const saving = serial();

/** Records an unrecoverable loss. Await it before removing the damaged file. Idempotent; never rejects. */
export function recordDamage(dataDir: string, damage: Damage): Promise<void> {
  const folder = resolve(dataDir);
  unsaved.set(folder, distinct([...(unsaved.get(folder) ?? []), damage]));
  return save(folder);
}

/** Lists the unacknowledged data losses in a process's folder, as status problems. */
export function damageProblems(dataDir: string): DamageProblem[] {
  const folder = resolve(dataDir);
  if (unsaved.has(folder)) void save(folder);
  return noticesOf(folder).map(({ code, file, lost, id }) => ({
    code,
    reason: `${file && `${file} was damaged. `}${lost.replace(/\.?$/, '.')} To accept the loss, run on that node: lattice gap ack damage`,
    subject: { file, lost: id ?? lost },
    ...(file === '' && { values: { aspect: 'loss' } }),
  }));
}

/** Deletes the damage notices in a process's folder, even while it is running. */
export function acknowledgeDamage(dataDir: string): void {
  unsaved.delete(resolve(dataDir));
  rmSync(join(dataDir, FILE), { force: true });
}

function save(folder: string): Promise<void> {
  return saving(async () => {
    const pending = unsaved.get(folder);
    if (pending === undefined) return;
    try {
      await writeProtectedFile(join(folder, FILE), JSON.stringify({ notices: noticesOf(folder) }));
      if (unsaved.get(folder) === pending) unsaved.delete(folder);
    } catch {
      // The notices stay in memory, and saving is retried with each status report.
    }
  });
}

function noticesOf(folder: string): Notice[] {
  return distinct([...savedNotices(join(folder, FILE)), ...(unsaved.get(folder) ?? [])]);
}

function savedNotices(path: string): Notice[] {
  if (!existsSync(path)) return [];
  try {
    return tryParseJson(readProtectedFileSync(path), fileSchema)?.notices ?? [UNREADABLE];
  } catch {
    return existsSync(path) ? [UNREADABLE] : [];
  }
}

function distinct(notices: readonly Notice[]): Notice[] {
  const byText = new Map(
    notices.map(({ code, file, lost, id }) => [`${file}\n${id ?? lost}`, { code, file, lost, ...(id && { id }) }]),
  );
  return [...byText.values()].slice(0, NOTICES_MAX);
}

import { z } from 'zod';
import { LatticeError } from '../base/errors/index.ts';
import { keepMarks, matchesPattern, type PointEdit, pointEditSchema } from '../history/index.ts';
import { encodePoint } from '../inputs/line-protocol/encode.ts';
import { parseLines, parseSeriesKey } from '../inputs/line-protocol/index.ts';
import type { EDITS, EditView } from '../operations/edits.ts';
import type { Point } from '../protocol/index.ts';

/** A reading in line protocol: its device, and its timestamp in ns. */
const READING = /^reading,(?:\S*?,)?device=([^\s,]+)[, ].* (-?\d+)$/gm;
/** A reading and its device, including the line breaks in its strings. */
const WHOLE_READING = /^reading,(?:\S*?,)?device=([^\s,]+)(?:="(?:[^"\\]|\\.)*"|[^\n])*/gms;

const moveSchema = z.object({
  firstMs: z.number().default(0),
  names: z.array(z.tuple([z.string(), z.string()])).default([]),
});

export function parseEditLog(log: z.output<typeof EDITS.log.response>) {
  return log.map((entry) => ({ ...entry, ...moveSchema.parse(entry.edit), edit: pointEditSchema.parse(entry.edit) }));
}

export interface KnownEdits extends z.output<typeof EDITS.list.response> {
  site: string;
  log: ReturnType<typeof parseEditLog> | undefined;
  /** The names of the site's devices. */
  devices?: readonly string[] | undefined;
}

/**
 * Returns a function that applies the site's renames and merges to imported lines, and the case of its devices' names. If a running deletion would erase a line, the function
 * adds a mark that exempts it, or throws if it cannot. `moved` collects the names under which each former `SITE/DEVICE` was stored.
 * The function's `place` may change the timestamps of the renamed lines, before they are marked.
 */
export function lineEditor(
  { site, edits, renamed, log, devices = [] }: KnownEdits,
  moved: Map<string, Set<string>>,
  warn: (text: string) => void,
) {
  const pending = edits.filter(({ state, deletes }) => state !== 'done' && deletes);
  const unfinished = pending[0] && log?.flatMap(({ edit, isDone }) => (isDone ? [] : edit));
  const names = new Map(renamed);
  for (const [, present] of renamed) names.delete(present);
  // Maps each former device name to that device's login name (`own`) and the index in `log` from which to replay edits (`start`).
  const former = new Map([...names.keys()].map((own) => [own, { own, start: 0 }]));
  for (const [start, { edit, names: given, isVacated }] of (log ?? []).entries()) {
    if (edit.kind === 'delete') continue;
    if (!names.has(edit.to)) former.delete(edit.to);
    // `edit.from` is a former name if no device has it any more, or if the merge gave no device a new name (`given` is empty). In the
    // second case the replaced sensor still reports as `edit.from`, but its earlier history has moved.
    if (!names.has(edit.from) && (isVacated || given.length === 0))
      former.set(edit.from, { own: given[0]?.[0] ?? '', start });
  }
  const byLowerCase = Map.groupBy(devices, (device) => device.toLowerCase());
  const behindHubs = new Map(devices.map((device) => [device.slice(device.indexOf('.') + 1).toLowerCase(), device]));
  const spellings = new Map<string, string>();
  const spellingOf = (typed: string): string => {
    const same = byLowerCase.get(typed.toLowerCase());
    if (former.has(typed) || same?.includes(typed)) return typed;
    const similar = behindHubs.get(typed.toLowerCase());
    if (same) warn(`${typed} is spelled ${same[0]} on this site, so its readings are stored under that name`);
    else if (similar) warn(`${typed} is not the device ${similar}; if it should be, merge the two`);
    if (same) moved.set(`${site}/${typed}`, new Set(same.slice(0, 1)));
    return same?.[0] ?? typed;
  };
  const respell = (line: string, typed: string): string => {
    if (spellings.get(typed) === typed || /,site=([^\s,]+)/.exec(line)?.[1] !== site) return line;
    return line.replace(`,device=${typed}`, `,device=${spellings.getOrInsertComputed(typed, spellingOf)}`);
  };
  const rename = (line: string, typed: string): string => {
    const { own, start } = former.get(typed) ?? {};
    if (own === undefined || /,site=([^\s,]+)/.exec(line)?.[1] !== site) return line;
    // Replays the edits to find the name to store the reading under. A reading from before an edit moves with the history to `edit.to`. A
    // later one takes the name that the edit gave to the device itself, which can differ after a merge.
    const atMs = Number(/ (-?\d+)$/.exec(line)?.[1] ?? Number.POSITIVE_INFINITY) / 1e6;
    let name = log ? typed : (names.get(own) as string);
    for (const { edit, names: given } of log?.slice(start) ?? []) {
      if (atMs > edit.atMs) name = given.find(([each]) => each === own)?.[1] ?? name;
      else if (edit.kind !== 'delete' && edit.from === name) name = edit.to;
    }
    const key = `${site}/${typed}`;
    const used = moved.get(key) ?? new Set();
    if (name !== typed && !used.has(name))
      warn(`${typed} was renamed or replaced, so its readings are stored under ${name}`);
    moved.set(key, used.add(name));
    return line.replace(`,device=${typed}`, `,device=${name}`);
  };
  return async (text: string, isRaw: boolean, place?: (lines: string, isDeleting: boolean) => Promise<string>) => {
    const spelled = devices.length === 0 ? text : text.replace(WHOLE_READING, respell);
    const named = former.size === 0 ? spelled : spelled.replace(WHOLE_READING, rename);
    const lines = (await place?.(named, pending.length > 0)) ?? named;
    if (isRaw && unfinished) return [...markLines(lines, unfinished), lines].join('\n');
    checkNotDeleted(lines, pending);
    return lines;
  };
}

/** Repeats each setting for the names under which `lineEditor` stored its device. */
export function underPresentNames<T extends { site: string; device: string }>(
  all: T[],
  moved: ReadonlyMap<string, Set<string>>,
): T[] {
  return all.flatMap((each) =>
    Array.from(moved.get(`${each.site}/${each.device}`) ?? [each.device], (device) => ({ ...each, device })),
  );
}

function markLines(lines: string, unfinished: readonly PointEdit[]): string[] {
  const marks: Point[] = [];
  parseLines(Buffer.from(lines), {
    malformed() {},
    line({ key, names, stamp: timeNs }): undefined {
      const series = parseSeriesKey(key);
      if (typeof series === 'string' || timeNs === undefined) return;
      const [tags, fields] = [Object.fromEntries(series.tags), Object.fromEntries(names.map((name) => [name, 0]))];
      marks.push(...keepMarks({ ...series, tags, fields, timeNs }, unfinished));
    },
  });
  return marks.map(encodePoint).filter((line) => typeof line === 'string');
}

/**
 * Throws REFUSED_FOR_SAFETY if an unfinished deletion covers a line. Used for lines that `keepMarks` cannot exempt from the deletion:
 * rollups, and all lines if no gateway returned the edit log.
 */
export function checkNotDeleted(lines: string, edits: readonly EditView[]): void {
  for (const { summary, deletes, waitingFor } of edits) {
    if (deletes === undefined) continue;
    for (const [, device = '', timeNs = ''] of lines.matchAll(READING)) {
      const atMs = Number(BigInt(timeNs) / 1_000_000n);
      if (atMs < deletes.fromMs || atMs >= deletes.toMs) continue;
      if (!deletes.devices.some((pattern) => matchesPattern(pattern, device))) continue;
      const waits = waitingFor.length === 0 ? '' : ` It waits for: ${waitingFor.join('; ')}`;
      throw new LatticeError(
        'REFUSED_FOR_SAFETY',
        `The import stopped, since an unfinished deletion covers readings of ${device} in this file: ${summary}.${waits}`,
        { remedy: 'Import the file again once `lattice data edits` shows the deletion as done.' },
      );
    }
  }
}

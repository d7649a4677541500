import { z } from 'zod';
import { printWarning } from '../../../core/data-files/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import {
  applyEdits,
  keepMarks,
  matchesPattern,
  msOf,
  type PointEdit,
  pointEditSchema,
  selectsField,
  selectsValue,
} from '../../../core/history/index.ts';
import { parseLines, parseSeriesKey } from '../../../core/line-protocol/index.ts';
import type { Endpoints } from '../../../core/local-mesh/index.ts';
import { EDITS, type EditView } from '../../../core/operations/edits.ts';
import {
  MEASUREMENTS,
  type Point,
  ROLLUP_BUCKET_MS,
  ROLLUP_LEVELS,
  rollupField,
} from '../../../core/protocol/index.ts';
import { encodePoint } from '../../../gateway/outputs/index.ts';
import { listedEdits } from '../../clients/device-names.ts';

/** A reading in line protocol: its device, and its timestamp in ns. */
const READING = /^reading,(?:\S*?,)?device=([^\s,]+)[, ].* (-?\d+)$/gm;

const moveSchema = z.object({
  firstMs: z.number().default(0),
  names: z.array(z.tuple([z.string(), z.string()])).default([]),
});

/** The site's edits, oldest first. Undefined if no gateway responds; gateways of 0.3.0 lack the route. */
async function editLog(endpoints: Endpoints) {
  const requests = endpoints.gateways.map((at) => callGateways(endpoints, EDITS.log, { at }));
  const log = await Promise.any(requests).catch(() => undefined);
  return log?.map((entry) => ({ ...entry, ...moveSchema.parse(entry.edit), edit: pointEditSchema.parse(entry.edit) }));
}

/**
 * Returns a function that applies the site's edits to a point from another store. The point's timestamp stands in for its arrival
 * time. `isFormer`: that store is the site's former embedded one, which has had the edits that finished in its time.
 * `newestMs`: the time of the site's newest reading in that store, which is assumed to have had the renames before it.
 */
export async function copyEditor(endpoints: Endpoints, isFormer = false, newestMs = 0) {
  const log = await editLog(endpoints);
  if (log === undefined) printWarning('no gateway listed the deletions and renames, so they are not applied');
  const due = (log ?? []).filter(({ isDone, driver = 'embedded' }) => !(isFormer && isDone && driver === 'embedded'));
  return (point: Point, policy: string): Point[] => {
    if (point.measurement !== MEASUREMENTS.reading || point.tags['site'] !== endpoints.site) return [point];
    const level = ROLLUP_LEVELS.find((each) => each === policy);
    const endMs = msOf(point) + (level ? ROLLUP_BUCKET_MS[level] : 1);
    // If a rename has brought the point to its name, the earlier edits of that name were about another device.
    const moved = due.findLastIndex(
      ({ edit, firstMs }) =>
        edit.kind !== 'delete' && edit.to === point.tags['device'] && edit.atMs < newestMs && firstMs < endMs,
    );
    const later = due
      .slice(moved + 1)
      .flatMap(({ edit }) => (edit.kind === 'delete' || msOf(point) <= edit.atMs ? edit : []));
    const left = applyEdits(point, level ? later.map((one) => ofRollup(one, point, ROLLUP_BUCKET_MS[level])) : later);
    // Only the former store's readings were counted as stored, and so must be counted as deleted.
    return left.measurement === point.measurement || (isFormer && !level) ? [left] : [];
  };
}

/** Restates a deletion for a rollup, which loses each summary that may include a deleted value. */
function ofRollup(edit: PointEdit, { fields }: Point, bucketMs: number): PointEdit {
  if (edit.kind !== 'delete') return edit;
  const metrics = Object.keys(fields).filter((name) => {
    const metric = name.slice(0, name.lastIndexOf('_'));
    const extremes = [fields[rollupField(metric, 'min')], fields[rollupField(metric, 'max')]];
    return selectsField(edit, metric) && extremes.some((value) => selectsValue(edit, value));
  });
  const { kind, devices, atMs, fromMs, toMs } = edit;
  return { kind, devices, atMs, metrics, fromMs: fromMs - bucketMs + 1, toMs };
}

/**
 * Returns a function that gives imported lines their devices' present names, and protects them from unfinished deletions.
 * `moved` collects the names under which each former `SITE/DEVICE` was stored.
 */
export async function importEditor(endpoints: Endpoints, moved = new Map<string, Set<string>>()) {
  const { edits = [], renamed = [] } = (await listedEdits(endpoints)) ?? {};
  const pending = edits.filter(({ state, deletes }) => state !== 'done' && deletes);
  const log = (edits[0] ?? renamed[0]) && (await editLog(endpoints));
  const unfinished = pending[0] && log?.flatMap(({ edit, isDone }) => (isDone ? [] : edit));
  const names = new Map(renamed);
  for (const [, present] of renamed) names.delete(present);
  // By former name: the device that had it, and the index of the first edit to follow.
  const former = new Map([...names.keys()].map((own) => [own, { own, start: 0 }]));
  for (const [start, { edit, names: given, isVacated }] of (log ?? []).entries()) {
    if (edit.kind === 'delete') continue;
    if (!names.has(edit.to)) former.delete(edit.to);
    // A merge that gives no names leaves the replaced sensor its name, but not its history.
    if (!names.has(edit.from) && (isVacated || given.length === 0))
      former.set(edit.from, { own: given[0]?.[0] ?? '', start });
  }
  const rename = (line: string, typed: string): string => {
    const { own, start } = former.get(typed) ?? {};
    if (own === undefined || /,site=([^\s,]+)/.exec(line)?.[1] !== endpoints.site) return line;
    // A reading goes where the device's history of that time went. After a merge, that is not the device's present name.
    const atMs = Number(/ (-?\d+)$/.exec(line)?.[1] ?? Number.POSITIVE_INFINITY) / 1e6;
    let name = log ? typed : (names.get(own) as string);
    for (const { edit, names: given } of log?.slice(start) ?? []) {
      if (atMs > edit.atMs) name = given.find(([each]) => each === own)?.[1] ?? name;
      else if (edit.kind !== 'delete' && edit.from === name) name = edit.to;
    }
    const key = `${endpoints.site}/${typed}`;
    const used = moved.get(key) ?? new Set();
    if (name !== typed && !used.has(name))
      printWarning(`${typed} was renamed or replaced, so its readings are stored under ${name}`);
    moved.set(key, used.add(name));
    return line.replace(`,device=${typed}`, `,device=${name}`);
  };
  return (text: string, isRaw: boolean): string => {
    const lines = former.size === 0 ? text : text.replace(/^reading,(?:\S*?,)?device=([^\s,]+).*/gm, rename);
    if (isRaw && unfinished) return [...markLines(lines, unfinished), lines].join('\n');
    checkNotDeleted(lines, pending);
    return lines;
  };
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

/** Throws REFUSED_FOR_SAFETY if an unfinished deletion covers a line. For lines that marks cannot protect: rollups, and any on 0.3.0. */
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

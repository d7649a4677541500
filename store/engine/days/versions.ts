import { randomInt } from 'node:crypto';
import { statSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import type { MeasurementRecord } from '../catalogue/index.ts';
import type { ChunkFile } from '../chunks/index.ts';
import { ERA_NS } from '../era.ts';
import type { HeadTable } from '../head/index.ts';
import type { Points } from '../points.ts';

export const DAY_NS = 86_400e9;
export const dayOf = (era: number, offsetNs: number): number =>
  era * (ERA_NS / DAY_NS) + (offsetNs - (offsetNs % DAY_NS)) / DAY_NS;

const fileDays = new WeakMap<ChunkFile, Map<number, number[]>>();
const headDays = new WeakMap<HeadTable, { rows: number; versions: Map<number, number> }>();

/**
 * Returns a version number for each day in [from, to) that may have points. The number changes when the day's chunk files, unflushed rows
 * or tombstones change. No chunk is read to compute it.
 */
export function dayVersions(
  points: Points,
  measurement: MeasurementRecord,
  from: number,
  to: number,
): Map<number, number> {
  const versions = new Map<number, number>();
  const add = (day: number, version: number): void => {
    if (day >= from && day < to) versions.set(day, (versions.get(day) ?? 0) + version);
  };
  for (const { file, policy } of points.files) {
    if (policy !== measurement.policy.id) continue;
    const known = fileDays.getOrInsertComputed(file, () => new Map<number, number[]>());
    // The version includes the file's size and mtime. If another program alters the file, its days are then read again, which detects any
    // damage.
    const { size, mtimeMs = 0 } = statSync(file.path, { throwIfNoEntry: false }) ?? {};
    const version = crc32([file.id, size, Math.round(mtimeMs), file.damaged.size, file.isComplete].join());
    for (const day of known.getOrInsertComputed(measurement.id, () => daysOfFile(file, measurement.id)))
      add(day, version);
  }
  for (const { tables } of [...points.frozen, points.active])
    for (const table of tables.get(measurement) ?? [])
      if (dayOf(table.era, table.firstNs) < to) for (const [day, version] of daysOfHead(table)) add(day, version);
  for (const deletion of measurement.deletions) {
    const [first, last] = [deletion.from, deletion.to].map(({ era, offsetNs }) => dayOf(era, offsetNs)) as [
      number,
      number,
    ];
    const version = crc32([deletion.id, deletion.from.offsetNs, deletion.to.offsetNs].join());
    for (const day of first === last ? [first] : versions.keys())
      if (day >= first && day <= last && versions.has(day)) add(day, version);
  }
  return versions;
}

function daysOfFile(file: ChunkFile, measurement: number): number[] {
  const [{ entries }, days] = [file, new Set<number>()];
  for (const { era, start, end } of file.groups(measurement))
    for (let at = start; at < end; at++)
      for (let day = dayOf(era, entries.firstNs(at)), last = dayOf(era, entries.lastNs(at)); day <= last; day++)
        days.add(day);
  return [...days];
}

function daysOfHead(table: HeadTable): Map<number, number> {
  const known = headDays.getOrInsertComputed(table, () => ({ rows: 0, versions: new Map<number, number>() }));
  const version = randomInt(1, 2 ** 32);
  for (let startNs = -DAY_NS; known.rows < table.rows; known.rows++) {
    const offsetNs = table.timesNs[known.rows] as number;
    if (offsetNs >= startNs && offsetNs < startNs + DAY_NS) continue;
    startNs = offsetNs - (offsetNs % DAY_NS);
    known.versions.set(dayOf(table.era, offsetNs), version);
  }
  return known.versions;
}

/** Returns a function that gives a checksum of the names with ids in [from, to). Removing or changing such a name changes the checksum. */
export function nameSums(names: [id: number, name: string][]): (from: number, to: number) => number {
  const sums = new Uint32Array(names.reduce((most, [id]) => Math.max(most, id), 0) + 2);
  for (const [id, name] of names) sums[id + 1] = crc32(name, id);
  for (let at = 1; at < sums.length; at++) sums[at]! += sums[at - 1]!;
  return (from, to) => ((sums[to] ?? sums.at(-1)!) - (sums[from] ?? sums.at(-1)!)) >>> 0;
}

import { closeSync, openSync, statSync, utimesSync, writeSync } from 'node:fs';
import { pino } from 'pino';
import { bucketStart, DAY_MS, HOUR_MS, systemClock, VirtualClock } from '../../core/base/time/index.ts';
import { readCatalogue } from '../../store/engine/catalogue/database-file.ts';
import { HEADER_BYTES } from '../../store/engine/chunks/frame.ts';
import { ChunkFile } from '../../store/engine/chunks/index.ts';
import { describeFrame } from '../../store/engine/index.ts';
import { chunkPath, placesOf } from '../../store/engine/maintenance/jobs.ts';
import { RollupChecker } from '../../store/rollups/checker.ts';
import { LIMITS, openHere } from './engine/engine-support.ts';

export const DEVICES = ['d0', 'd1', 'd2'];
export const READINGS = 28_800;
const EVERY_MS = 15 * 60_000;
const SECTOR_BYTES = 512;

export type Reading = [device: string, atMs: number, temperature: number];

/** 28,800 readings over the 100 days that end three hours before `nowMs`. Values are multiples of 0.25, so sums are exact. */
export function hundredDays(nowMs = Date.now()): Reading[] {
  const fromMs = bucketStart(nowMs, HOUR_MS) - 3 * HOUR_MS - 100 * DAY_MS;
  return Array.from({ length: READINGS }, (_, n) => [
    DEVICES[n % DEVICES.length] as string,
    fromMs + Math.floor(n / DEVICES.length) * EVERY_MS,
    (((n * n) % 7_919) % 128) / 4,
  ]);
}

/** Line protocol, with timestamps in ns. */
export const linesOf = (readings: readonly Reading[], site: string): string =>
  readings
    .map(([device, atMs, value]) => `reading,device=${device},site=${site} temperature=${value} ${atMs}000000`)
    .join('\n');

/** Adds `hundredDays` to the folder of a new or stopped store, in sealed months with verified rollups. */
export async function writeSealedMonths(
  dataDir: string,
  { database = 'lattice', site = 'test', nowMs = Date.now() } = {},
): Promise<Reading[]> {
  const readings = hundredDays(nowMs);
  const limits = { ...LIMITS, bodyBytesMax: 25e6, writeQueueBytesMax: 25e6, fieldsPerMeasurementMax: 1_000 };
  const engine = await openHere(dataDir, { clock: new VirtualClock(nowMs), limits });
  try {
    await engine.createDatabase(database);
    for (const level of ['1m', '1h'])
      if (!engine.database(database)?.policy(level)) await engine.createPolicy(database, level, {});
    await engine.write({ database, body: Buffer.from(linesOf(readings, site)), stampUnitNs: 1n });
    await engine.rollUp({ database, nowMs, isTimeDoubtful: false, isExpiringOnly: false });
    await new RollupChecker({ engine, clock: systemClock, log: pino({ level: 'silent' }) }).run();
    await engine.compact();
  } finally {
    await engine.close();
  }
  return readings;
}

/** The chunk files of a retention policy: `autogen` for readings, `1m` or `1h` for rollups. */
export function filesOf(dataDir: string, policy: string): string[] {
  const places = placesOf(dataDir);
  const { policies, files } = readCatalogue(places.catalogue);
  const own = files.filter(({ policyId }) => policies.some(({ id, name }) => id === policyId && name === policy));
  return own.map(({ id }) => chunkPath(places, id)).sort();
}

/** Where a policy's readings or their rollups are, oldest first. It omits small chunks, which may hold only a node's own probes. */
function payloadsOf(dataDir: string, policy: string) {
  const { measurements } = readCatalogue(placesOf(dataDir).catalogue);
  const ids = measurements.filter(({ name }) => name === 'reading').map(({ id }) => id);
  const all = filesOf(dataDir, policy).flatMap((path) => {
    const file = new ChunkFile(0, path);
    const { entries } = file;
    file.close();
    return [...Array(entries.count).keys()]
      .filter((at) => ids.includes(entries.measurement(at)) && entries.rows(at) >= 100)
      .map((at) => ({
        path,
        offset: entries.offset(at) + HEADER_BYTES,
        bytes: entries.payloadBytes(at),
        ...describeFrame(entries.header(at)),
      }));
  });
  return all.sort((one, other) => Number(one.fromNs - other.fromNs));
}

/**
 * Zeroes the sector at `share` (0 to below 1) of a policy's readings or rollups, and returns its file. Like a failing card, it keeps the
 * file's size and modification time, so a running store notices nothing until it reads that chunk from the disk.
 */
export function zeroSector(dataDir: string, policy: string, share: number): string {
  const payloads = payloadsOf(dataDir, policy);
  let at = Math.floor(share * payloads.reduce((sum, { bytes }) => sum + bytes, 0));
  for (const { path, offset, bytes } of payloads) {
    if (at < bytes) return zeroSectorAt(path, offset + at);
    at -= bytes;
  }
  throw new Error(`${policy} has no chunk files`);
}

/**
 * Zeroes a sector of the first chunk in the second file of readings. Two stores cut their chunks differently, so the same share may hit
 * different readings, which each then gets back from the other. But their files begin with the same reading.
 */
export function zeroSameReadings(dataDir: string): void {
  const files = Map.groupBy(payloadsOf(dataDir, 'autogen'), ({ path }) => path);
  const [{ path, offset }] = [...files.values()][1].sort((one, other) => one.offset - other.offset);
  zeroSectorAt(path, offset + SECTOR_BYTES);
}

function zeroSectorAt(path: string, position: number): string {
  const { size, atimeMs, mtimeMs } = statSync(path);
  const [file, start] = [openSync(path, 'r+'), position - (position % SECTOR_BYTES)];
  writeSync(file, Buffer.alloc(SECTOR_BYTES), 0, Math.min(SECTOR_BYTES, size - start), start);
  closeSync(file);
  utimesSync(path, atimeMs / 1_000, mtimeMs / 1_000);
  return path;
}

import { existsSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { count, table } from '../../../core/base/command/output.ts';
import { replaceLine } from '../../../core/base/command/terminal.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { bucketStart, systemClock as clock, HOUR_MS } from '../../../core/base/time/index.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { msOf } from '../../../core/history/index.ts';
import { isDerived, MEASUREMENTS, type Point } from '../../../core/protocol/index.ts';
import { loadEndpoints, loadSettings, storeTitle } from '../../../core/site/local-mesh/index.ts';
import { storeLimitsSchema } from '../../../store/config.ts';
import { type Measurement, openEngine, type RetentionPolicy } from '../../../store/engine/index.ts';
import { externalTarget } from '../../clients/external-store.ts';
import { awaitEdits, copyEditor } from '../../clients/store-edits.ts';
import { type Destination, type MigrationTarget, migrationTarget } from './migration-target.ts';

const PAGE_ROWS = 5_000;
const EXPIRY_MARGIN_MS = 120_000;
const REASONS_MAX = 5;

interface Counts {
  copied: number;
  present: number;
  expired: number;
  rejected: number;
}

/** Copies the embedded stores' files to the site's external store. Exit code 1 if a point was left behind. */
export async function storeMigrate({ data, json }: { data: string; json: boolean }): Promise<number> {
  const dataDir = resolve(data);
  const endpoints = loadEndpoints(dataDir);
  if (outputOf(endpoints.store).isEmbedded)
    throw new LatticeError('USAGE', 'The site uses the embedded store. Restart it with --store URL first.');
  const config = externalTarget(dataDir, endpoints);
  const folders = storeFolders(dataDir);
  const target = migrationTarget({ ...config, timeoutMs: Math.max(config.timeoutMs, 60_000) }, () =>
    awaitEdits(endpoints),
  );
  const migration = new Migration(target, await copyEditor(endpoints, true));
  await migration.run(folders).finally(() => replaceLine(io().stderr));
  const { policies, textsOmitted, notes } = migration;
  const all = Object.values(policies);
  if (all.every((counts) => Object.values(counts).every((points) => points === 0)))
    throw new LatticeError('USAGE', `${dataDir} has no embedded history. Run this on a node that had the role store.`);
  const expired = all.some((counts) => counts.expired > 0);
  if (expired) notes.add("Some points are older than the new store's retention. Lengthen it, then run this again.");
  const isComplete = notes.size === 0;
  const rows = Object.entries(policies).map(([name, counts]) => [name, ...Object.values(counts).map(count)]);
  const lines = [
    table(['POINTS', 'COPIED', 'ALREADY THERE', 'BEYOND RETENTION', 'REJECTED'], rows),
    ...(textsOmitted > 0 ? [`${count(textsOmitted)} text values were left out, since it stores only numbers.`] : []),
    ...notes,
    `${isComplete ? 'The history' : 'Part of the history'} is in ${storeTitle(endpoints.store)}. The originals remain in ${folders.join(', ')}.`,
  ];
  const result = { complete: isComplete, policies, textsOmitted, notes: [...notes], folders };
  io().stdout.write(`${json ? JSON.stringify(result) : lines.join('\n')}\n`);
  return isComplete ? EXIT.ok : EXIT.failed;
}

/** The embedded stores' folders: those in the data folder, and those that the settings place elsewhere. */
function storeFolders(dataDir: string): string[] {
  const isStore = (name: string): boolean => /^store(-\d+)?$/.test(name);
  const moved = Object.entries(loadSettings(dataDir).sections).flatMap(([name, section]) =>
    isStore(name) && Object(section).dataDir ? [resolve(String(Object(section).dataDir))] : [],
  );
  const inside = readdirSync(dataDir)
    .filter(isStore)
    .map((name) => join(dataDir, name));
  return [...new Set([...inside, ...moved])].filter((folder) => existsSync(folder));
}

class Migration {
  /** By "raw", or the name of a rollup level or of another retention policy. */
  readonly policies: Record<string, Counts> = {};
  readonly notes = new Set<string>();
  textsOmitted = 0;
  readonly #target: MigrationTarget;
  readonly #edit: (points: Point[], policy: string) => Promise<Point[][]>;
  /** The hours whose rollups were omitted because of a deletion. */
  readonly #edited = new Set<number>();
  /** The starts of the hours that have raw readings, and of those that have hour rollups. */
  readonly #hours: Map<string, Set<number>> = new Map([
    ['raw', new Set()],
    ['1h', new Set()],
  ]);
  #seen = 0;
  #shownMs = clock.monotonicMs();

  constructor(target: MigrationTarget, edit: (points: Point[], policy: string) => Promise<Point[][]>) {
    this.#edit = edit;
    this.#target = target;
  }

  async run(folders: readonly string[]): Promise<void> {
    try {
      for (const folder of folders) await this.#copyStore(folder);
      for (const hourMs of this.#edited) this.#hours.get('1h')?.delete(hourMs);
      // Rolls up the hours that lack a rollup. That includes the last hour, whose remaining readings are in the new store.
      for (const hourMs of [...this.#hours.get('raw')!].filter((each) => !this.#hours.get('1h')?.has(each))) {
        await this.#target.rollUp(hourMs, hourMs + HOUR_MS);
        this.#showProgress(`rolling up ${new Date(hourMs).toISOString().slice(0, 10)}`, 0);
      }
    } finally {
      await this.#target.close();
    }
  }

  async #copyStore(dataDir: string): Promise<void> {
    const limits = storeLimitsSchema.parse({ fieldsPerMeasurementMax: 65_536 });
    const engine = await openEngine({ dataDir, clock, limits });
    try {
      for (const { name, policies } of engine.databases()) {
        const used = policies.filter((policy) => policy.measurements().length > 0);
        if (name === 'lattice') for (const policy of used) await this.#copyPolicy(policy);
        else if (used.length > 0) this.notes.add(`The database ${name} is not the site's, and was not copied.`);
      }
      if (engine.stats().damaged > 0) this.notes.add(`Damaged parts of ${dataDir} were skipped.`);
    } finally {
      await engine.close();
    }
  }

  async #copyPolicy(policy: RetentionPolicy): Promise<void> {
    const { name, isDefault, durationNs } = policy;
    const keepMs = Number(durationNs / 1_000_000n) || Number.POSITIVE_INFINITY;
    const destination = await this.#target.open({ name, isDefault, keepMs });
    if (destination === undefined) {
      this.notes.add(`The retention policy ${name} was not copied: the new store has no retention policies.`);
      return;
    }
    const label = isDefault ? 'raw' : name;
    this.policies[label] ??= { copied: 0, present: 0, expired: 0, rejected: 0 };
    for (const measurement of policy.measurements()) {
      if (isDerived(measurement.name)) continue;
      for await (const page of pagesOf(measurement)) {
        if (measurement.name === MEASUREMENTS.reading) {
          for (const point of page) this.#hours.get(label)?.add(bucketStart(msOf(point), HOUR_MS));
        }
        const left = (await this.#edit(page, name)).flatMap((edited, at) => {
          const point = page[at] as Point;
          if (edited[0]?.fields !== point.fields) this.#edited.add(bucketStart(msOf(point), HOUR_MS));
          return edited;
        });
        for (const series of Map.groupBy(left, ({ tags }) => `${tags['device']} ${tags['edit']}`).values())
          await this.#copyPage(series, destination, this.policies[label]);
        this.#showProgress(`copying ${label} ${measurement.name}`, page.length);
      }
    }
  }

  async #copyPage(page: Point[], destination: Destination, counts: Counts): Promise<void> {
    const horizonMs = clock.wallMs() - destination.keepMs + EXPIRY_MARGIN_MS;
    const kept = page.filter((point) => msOf(point) > horizonMs);
    const { present, rejected, texts } = await destination.copy(kept);
    counts.expired += page.length - kept.length;
    counts.present += present;
    counts.rejected += rejected.length;
    counts.copied += kept.length - present - rejected.length;
    this.textsOmitted += texts;
    if (rejected[0] && this.notes.size < REASONS_MAX) this.notes.add(`Rejected: ${rejected[0]}.`);
  }

  /** One line on a terminal, and a line every 10 s elsewhere. */
  #showProgress(what: string, points: number): void {
    this.#seen += points;
    const line = `${count(this.#seen)} points read; ${what} …`;
    if (io().stderr.isTTY) replaceLine(io().stderr, line);
    else if (clock.monotonicMs() - this.#shownMs >= 10_000) {
      this.#shownMs = clock.monotonicMs();
      io().stderr.write(`${line}\n`);
    }
  }
}

/** Consecutive points of one series at a time. */
async function* pagesOf(measurement: Measurement): AsyncGenerator<Point[]> {
  const fields = [...measurement.fields.values()];
  for (const series of measurement.series()) {
    const tags = Object.fromEntries(series.tags);
    for (let fromNs = -(2n ** 63n); ;) {
      const range = { fromNs, toNs: 2n ** 63n - 1n, descending: false, rowsMax: PAGE_ROWS };
      const read = measurement.page(series, fields, range);
      // A full page may end partway through a millisecond, so all points of that millisecond are left for the next page.
      const endMs = read.length === PAGE_ROWS ? msOf({ timeNs: read.at(-1)![0] }) : undefined;
      const whole = read.filter(([timeNs]) => msOf({ timeNs }) !== endMs);
      const rows = whole.length > 0 ? whole : read;
      const last = rows.at(-1);
      if (last === undefined) break;
      yield rows.map(([timeNs, ...values]) => {
        const present = fields.flatMap(({ name, type }, at) => {
          const value = values[at] ?? null;
          return value === null ? [] : [[name, type === 'integer' ? BigInt(value) : value] as const];
        });
        return { measurement: measurement.name, tags, fields: Object.fromEntries(present), timeNs };
      });
      fromNs = last[0] + 1n;
    }
  }
}

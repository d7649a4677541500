/*
 * A seeded owner of a failing card. Any file of a store with sealed months is damaged, between joins, repairs, deletions, snapshots,
 * restores of the store or of its lost readings, restarts and acknowledgements. Only damage may take readings, the store must report that, and every aggregate must equal
 * one computed from the surviving readings, or warn. `LATTICE_TEST_SEED` selects other runs.
 */
import { cpSync, mkdtempSync, readdirSync, rmSync, statSync, truncateSync, utimesSync } from 'node:fs';
import { Readable } from 'node:stream';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { copyEditor } from '../../cli/clients/store-edits.ts';
import { type Random, seededRandom } from '../../core/base/random/index.ts';
import { type Clock, DAY_MS, HOUR_MS, systemClock, VirtualClock } from '../../core/base/time/index.ts';
import type { Point } from '../../core/protocol/index.ts';
import { repair } from '../../gateway/outputs/index.ts';
import { remoteStore } from '../../server/backup/bring-back/point-store.ts';
import { type BringBackOptions, bringBack, type StoreHole } from '../../server/backup/bring-back/search.ts';
import { runSnapshot } from '../../server/backup/snapshots/run.ts';
import type { Listing } from '../../store/engine/index.ts';
import { restoreFiles } from '../../store/engine/snapshot/restore.ts';
import { siteWith } from '../cli/commands/store/edited-site.ts';
import { MemoryTarget } from '../server/backup/snapshots/support.ts';
import { crashCopy } from '../support/crash-copy.ts';
import { SEED } from '../support/seed.ts';
import { sweep } from '../support/tier.ts';
import { editFile, flipBit } from './damage-support.ts';
import { LIMITS, openHere } from './engine/engine-support.ts';
import { ALL } from './engine/rollups/site-store.ts';
import { chartOf, FailingStore } from './failing-store.ts';
import { DEVICES, filesOf, type Reading, writeSealedMonths } from './sealed-months.ts';
import { tempFolder } from './servers.ts';

/** By device and time. */
type Readings = Map<string, Reading>;

const template = tempFolder();
/** Skips the pauses of a repair. */
const clock: Clock = { ...systemClock, setTimer: (_, callback) => systemClock.setTimer(0, callback) };
const keyed = (readings: Reading[]): Readings => new Map(readings.map((one) => [`${one[0]} ${one[1]}`, one]));
const lacking = (all: Readings, some: Readings): string[] =>
  [...all.keys()].filter((key) => some.get(key)?.[2] !== all.get(key)?.[2]);
const limits = { ...LIMITS, bodyBytesMax: 25e6, writeQueueBytesMax: 25e6 };
const open = (dataDir: string) => openHere(dataDir, { clock: new VirtualClock(Date.now()), limits });
let written: Reading[];

beforeAll(async () => {
  written = await writeSealedMonths(template.path);
});
afterAll(template.remove);

class Owner {
  readonly folder = tempFolder();
  readonly steps: string[] = [];
  readonly #random: Random;
  #folders = 0;
  store = this.#newStore(template.path);
  #alive = keyed(written);
  #deleted = new Set<string>();
  #edits: BringBackOptions['edits'] = [];
  /** The readings whose loss the store still reports. */
  #reported = new Set<string>();
  readonly #target = new MemoryTarget();
  #name = 'store';
  #snapshots = [{ path: template.path, alive: keyed(written), deleted: this.#deleted, edits: this.#edits }];
  /** Set while the store may not have read a damaged sector of readings yet. Its rollups then still count them. */
  #isUnaware = false;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  pick<T>(all: readonly T[]): T {
    return all[this.#random.below(all.length)] as T;
  }

  /** Damages any file of the stopped store. */
  async damage(): Promise<void> {
    const { dataDir } = this.store;
    let path = '';
    await this.store.restart(() => {
      const names = readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).sort();
      const files = names.filter((name) => statSync(`${dataDir}/${name}`).isFile());
      const kinds = [...Map.groupBy(files, (name) => name.replace(/\d+/g, '')).values()];
      const chunks = kinds.filter(([name]) => name?.startsWith('chunks'));
      path = this.pick(this.pick([...kinds, ...chunks, ...chunks]));
      this.#spoil(`${dataDir}/${path}`, this.pick(['zero', 'flip', 'truncate', 'remove']));
    });
    const before = this.#alive;
    if (/^(chunks|log)/.test(path)) this.#alive = await this.#onDisk();
    if (lacking(before, this.#alive).length > 0) expect(await this.store.problems()).not.toEqual([]);
    // A lost log record may have been a deletion.
    if (!path.startsWith('log')) expect(lacking(this.#alive, before)).toEqual([]);
    if (path.startsWith('chunks')) for (const key of lacking(before, this.#alive)) this.#reported.add(key);
    this.#isUnaware = false;
  }

  /** Zeroes a sector below the running store, so that the next step is the first to meet it. */
  async rot(policy = this.pick(['autogen', '1h'])): Promise<void> {
    await this.#check();
    await this.store.post('compact');
    await this.restart();
    const path = this.pick(filesOf(this.store.dataDir, policy));
    if (!statSync(path ?? '', { throwIfNoEntry: false })) return;
    this.steps.push(policy);
    this.#spoil(path, 'zero');
    this.#isUnaware = policy === 'autogen';
    const before = this.#alive;
    if (this.#isUnaware) this.#alive = await this.#onDisk();
    for (const key of lacking(before, this.#alive)) this.#reported.add(key);
  }

  async restart(): Promise<void> {
    await this.store.restart();
    this.#isUnaware = false;
  }

  async acknowledge(): Promise<void> {
    await this.#check();
    await this.store.post('damage/accept');
    this.#reported.clear();
    expect(await this.store.problems()).toEqual([]);
  }

  async maintain(): Promise<void> {
    await this.store.rollUp();
    await this.store.post('compact');
  }

  /** Fills an empty store as a joining node's is filled, and removes the old one. */
  async join(): Promise<void> {
    const old = this.store;
    this.store = await this.#newStore().restart();
    await this.#copyFrom(old);
    this.#name += '+';
    this.#reported.clear();
    this.#isUnaware = false;
  }

  /** Runs `store repair` against a restored snapshot. */
  async repair(): Promise<void> {
    const { path, alive } = this.pick(this.#snapshots);
    await this.#check();
    await this.#copyFrom(await this.#newStore(path).restart(), this.#edits);
    for (const [key, reading] of alive) if (!this.#deleted.has(key)) this.#alive.set(key, reading);
  }

  /** Runs `restore --readings`. Unless some readings were given up, all must return, since the first snapshot has them. */
  async bringBack(): Promise<void> {
    await this.#check();
    const json = await (await this.store.send('GET', 'damage/holes')).text();
    const losses: { id: string; holes?: StoreHole[] }[] = JSON.parse(json, (key, one) =>
      key.endsWith('Ns') ? BigInt(one) : one,
    );
    const repository = await this.#target.load();
    const { filled } = await bringBack({
      repository,
      snapshots: repository.snapshots,
      site: 'test',
      folder: mkdtempSync(`${this.folder.path}/work`),
      open,
      live: remoteStore(() => this.store.side),
      wanted: losses.flatMap(({ holes = [] }) => holes.map((hole) => Object.assign(hole, { store: this.#name }))),
      edits: this.#edits,
      nowMs: Date.now(),
    });
    for (const { id, holes } of losses)
      if (holes?.every((hole) => filled.has(hole))) await this.store.post(`damage/accept?id=${id}`);
    const [missing, found, all] = [this.#missing(), await this.#onDisk(), keyed(written)];
    const isAllDue = missing.every((key) => this.#reported.has(key));
    for (const key of missing) if (isAllDue || found.has(key)) this.#alive.set(key, all.get(key)!);
    this.#reported = this.#reported.intersection(new Set(this.#missing()));
    if (this.#reported.size > 0) expect(await this.store.problems()).not.toEqual([]);
  }

  /** Adds a snapshot to the folder that `bringBack` searches. */
  async save(): Promise<void> {
    const read = async (id: number, version: string) => {
      const response = await this.store.send('GET', `snapshot?file=${id}&version=${version}`);
      return response.status === 204 ? undefined : Buffer.from(await response.arrayBuffer());
    };
    const stores = [{ name: this.#name, list: () => this.store.post('snapshot'), read }];
    const source = {
      site: 'test',
      place: this.folder.path,
      records: Readable.from([]),
      missing: [],
      stores,
      clock: systemClock,
    };
    await runSnapshot(this.#target, undefined, source, { keep: 100 });
  }

  async delete(): Promise<void> {
    const [device, fromMs] = [this.pick(DEVICES), this.pick(written)[1]];
    const value = this.pick([undefined, this.pick(written)[2]]);
    const toMs = fromMs + (1 + this.#random.below(value === undefined ? 100 : 1_500)) * HOUR_MS;
    const selected = keyed(
      written.filter((one) => one[0] === device && one[1] >= fromMs && one[1] < toMs && one[2] === (value ?? one[2])),
    );
    const gone = [...selected.keys()].filter((key) => this.#alive.delete(key));
    this.#deleted = this.#deleted.union(selected);
    const edit = { id: `${this.steps.length}`, devices: [device], value, fromMs, toMs, atMs: Date.now() };
    this.#edits = [...this.#edits, { ...edit, kind: 'delete' }];
    expect(await this.store.delete([device], { value, fromMs, toMs })).toBe(gone.length);
  }

  async backUp(): Promise<void> {
    const [{ store }, { dataDir: path }] = [this, this.#newStore()];
    const { catalogue, days, files }: Listing = await store.post('snapshot');
    const listed = {
      catalogue: Buffer.from(catalogue, 'base64'),
      days: days === undefined ? undefined : Buffer.from(days, 'base64'),
      files: files.map((file) => ({
        ...file,
        pieces: file.pieces.map((one) => `file=${file.id}&version=${one.version}`),
      })),
    };
    let isChanged = false;
    await restoreFiles(path, listed, async (piece) => {
      const response = await store.send('GET', `snapshot?${piece}`);
      isChanged ||= response.status === 204;
      return Buffer.from(await response.arrayBuffer());
    });
    if (isChanged) return this.backUp();
    this.#snapshots.push({
      path,
      alive: new Map(this.#alive),
      deleted: this.#deleted,
      edits: this.#edits,
    });
    await this.save();
    this.#isUnaware = false;
  }

  async restore(): Promise<void> {
    const { path, alive, deleted, edits } = this.#snapshots.at(-1)!;
    [this.#edits, this.#reported] = [edits, new Set()];
    await this.store.stop();
    [this.store, this.#alive, this.#deleted] = [this.#newStore(path), new Map(alive), deleted];
    await this.restart();
  }

  async expectSurvivors(): Promise<void> {
    const found = await this.#onDisk();
    const wrong = { lost: lacking(this.#alive, found).length, revived: lacking(found, this.#alive).length };
    expect(wrong).toEqual({ lost: 0, revived: 0 });
  }

  async expectAggregates(): Promise<void> {
    if (this.#isUnaware) return;
    const windowMs = this.pick([DAY_MS, 6 * HOUR_MS, 1.5 * HOUR_MS]);
    const { rows, warns } = await this.store.chart(windowMs);
    expect(rows.join('\n')).toBe(chartOf(this.#alive.values(), windowMs).join('\n'));
    if (warns) expect(await this.store.problems()).not.toEqual([]);
    // Rollups themselves are current only after a run. Not every step gets one, since that would hide faults of a pending backlog.
    if (this.pick([true, false])) return;
    await this.store.rollUp();
    for (const level of ['1h', '1m'] as const) {
      const chart = await this.store.chart(DAY_MS, level);
      if (!chart.warns) expect(chart.rows, level).toEqual(chartOf(this.#alive.values(), DAY_MS));
    }
  }

  /** The hours themselves outlast lost readings, so they equal the readings once a complete snapshot has brought those back. */
  async expectRecovery(): Promise<void> {
    this.#snapshots.length = 1;
    await this.repair();
    await this.acknowledge();
    await this.store.rollUp();
    await this.#check();
    await this.expectSurvivors();
    await this.expectAggregates();
    for (const level of ['1h', '1m'] as const)
      expect(await this.store.chart(DAY_MS, level), level).toEqual({
        rows: chartOf(this.#alive.values(), DAY_MS),
        warns: false,
      });
  }

  async #check(): Promise<void> {
    await this.store.post('check');
    this.#isUnaware = false;
  }

  #missing(): string[] {
    return lacking(keyed(written), this.#alive).filter((key) => !this.#deleted.has(key));
  }

  /** Stops the source. */
  async #copyFrom(source: FailingStore, edits: readonly object[] = []): Promise<void> {
    const editor = await copyEditor({ ...(await siteWith([...edits])), site: 'test' });
    const edit = async (points: Point[], policy: string) => (await editor(points, policy)).flat();
    const { signal } = new AbortController();
    await repair(source.side, this.store.side, { clock, signal, span: [0, Date.now()], edit }).finally(() =>
      source.stop(),
    );
  }

  #spoil(path: string, how: string): void {
    const { size, atime, mtimeMs } = statSync(path);
    const at = Math.floor(this.#random.next() * size);
    this.steps.push(`(${how} ${path.slice(this.store.dataDir.length)} at ${at} of ${size})`);
    if (how === 'remove' || size === 0) rmSync(path);
    else if (how === 'truncate') truncateSync(path, at);
    else {
      if (how === 'flip') flipBit(path, 8 * at);
      else
        editFile(path, (bytes) =>
          bytes
            .subarray(at - (at % 512))
            .subarray(0, 512)
            .fill(0),
        );
      utimesSync(path, atime, mtimeMs / 1_000);
    }
  }

  #newStore(from?: string): FailingStore {
    const path = `${this.folder.path}/${this.#folders++}`;
    if (from) cpSync(from, path, { recursive: true, preserveTimestamps: true });
    return new FailingStore(path);
  }

  /** Reads every reading from a copy of the folder, so that the store itself learns nothing. */
  async #onDisk(): Promise<Readings> {
    const { dataDir } = this.#newStore();
    crashCopy(this.store.dataDir, dataDir);
    const engine = await open(dataDir);
    const raw = engine.database('lattice')?.defaultPolicy?.measurement('reading');
    const found = raw
      ?.series()
      .flatMap((series) =>
        raw
          .page(series, [raw.fields.get('temperature')!], ALL)
          .map(([ns, value]): Reading => [series.tags.get('device')!, Number(ns / 1_000_000n), Number(value)]),
      );
    await engine.close();
    rmSync(dataDir, { recursive: true });
    return keyed(found ?? []);
  }
}

const FAULTS = ['damage', 'rot'] as const;
const STEPS = [
  'join',
  'repair',
  'delete',
  'backUp',
  'restore',
  'bringBack',
  'restart',
  'acknowledge',
  'maintain',
] as const;

it.each(['restart', 'join'])(
  'warns of the hours that a joining store has copied without their readings, lost after a %s [full]',
  async (first) => {
    const owner = new Owner(1);
    onTestFinished(() => owner.store.stop().then(owner.folder.remove));
    await owner.restart();
    await owner[first]();
    await owner.rot('autogen');
    for (const step of ['acknowledge', 'join', 'restart', 'maintain']) await owner[step]();
    expect((await owner.store.chart(DAY_MS, '1h')).warns).toBe(true);
    await owner.expectRecovery();
  },
);

it.each(Array.from({ length: sweep(1, 30) }, (_, at) => SEED * 100 + at))(
  'keeps every intact reading, and aggregates that agree with them (seed %d)',
  async (seed) => {
    const owner = new Owner(seed);
    onTestFinished(() => owner.store.stop().then(owner.folder.remove));
    await owner.restart();
    await owner.save();
    try {
      // Few random runs bring readings back after a deletion, so every other one starts that way.
      if (seed % 2 === 1) {
        await owner.rot('autogen');
        await owner.delete();
        await owner.bringBack();
        await owner.expectSurvivors();
      }
      for (let turn = 0; turn < 12; turn++) {
        const step = turn % 3 === 0 ? owner.pick(FAULTS) : owner.pick([...FAULTS, ...STEPS]);
        owner.steps.push(step);
        await owner[step]();
        await owner.expectSurvivors();
        if (step !== 'rot' || owner.pick([true, false])) await owner.expectAggregates();
      }
      owner.steps.push('recovery');
      await owner.expectRecovery();
    } catch (cause) {
      throw new Error(`Failed after: ${owner.steps.join(' ')}`, { cause });
    }
  },
);

import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { count } from '../../../core/base/command/output.ts';
import { replaceLine } from '../../../core/base/command/terminal.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { DAY_MS, HOUR_MS, systemClock } from '../../../core/base/time/index.ts';
import { driverAt, outputOf } from '../../../core/clients/store-client/index.ts';
import { printWarning } from '../../../core/inputs/data-files/index.ts';
import { MEASUREMENTS, type Point } from '../../../core/protocol/index.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { loadEndpoints, loadSettings } from '../../../core/site/local-mesh/index.ts';
import {
  createStore,
  type RepairCounts,
  type RepairSide,
  repair,
  repairSide,
  type StoreConfig,
  storeTargetSchema,
  type TimeSeriesStore,
} from '../../../gateway/outputs/index.ts';
import { parseEngineUrl } from '../../../server/engines/urls.ts';
import { startRecomputing } from '../../clients/recomputing.ts';
import { copyEditor } from '../../clients/store-edits.ts';
import { withStores } from './remote.ts';

export interface StoreRepairOptions {
  data: string;
  json: boolean;
  db?: string;
  /** Copies from the local store to the other one, instead of the reverse. */
  give: boolean;
  days?: number;
}

/** Exit code 1 when points were refused. Rejects with USAGE, STORE_UNREACHABLE, STORE_AUTH. */
export function storeRepair(options: StoreRepairOptions, url: string): Promise<number> {
  const copy = driverAt(url) && writeOnlyCopy(options, url);
  const there = copy ? {} : addressOf(url);
  return withStores(resolve(options.data), 'repair', async ([store]) => {
    const own = sideOf({ ...store.account, url: store.url, database: store.database });
    const other = copy ?? sideOf({ ...there, database: options.db ?? store.database });
    const nowMs = Math.floor(systemClock.wallMs());
    const fromMs = options.days === undefined ? 0 : nowMs - options.days * DAY_MS;
    const [from, to] = options.give ? [own, other] : [other as RepairSide, own];
    try {
      if ('check' in to) await to.check?.();
      const counts = await repair(from, to, {
        clock: systemClock,
        signal: new AbortController().signal,
        span: [fromMs, nowMs + HOUR_MS],
        ...(copy && { isWanted: (_device, measurement) => measurement === MEASUREMENTS.reading }),
        ...(!options.give && { edit: await editorFor(from, options) }),
        onProgress: (now) => {
          replaceLine(io().stderr, `${summaryOf(now, !copy)} …`);
        },
      });
      replaceLine(io().stderr);
      if (!options.give && counts.copied > 0) await startRecomputing(resolve(options.data));
      const { atMs: _atMs, ...result } = counts;
      io().stdout.write(`${options.json ? JSON.stringify(result) : `${summaryOf(counts, !copy)}.`}\n`);
      return counts.refused === 0 ? EXIT.ok : EXIT.failed;
    } finally {
      await Promise.all([own.close(), other.close()]);
    }
  });
}

/** Applies the site's deletions and renames to the points of `source`, and warns once if that omits a reading. */
async function editorFor(source: RepairSide, { data }: StoreRepairOptions) {
  const endpoints = loadEndpoints(resolve(data));
  const [newest] = await source.query(
    `SELECT last("tq") FROM "${MEASUREMENTS.reading}" WHERE "site" = '${endpoints.site}'`,
  );
  const edit = await copyEditor(endpoints, false, Number(newest?.values[0]?.[0] ?? 0));
  let omitted = 0;
  return async (points: Point[], policy: string): Promise<Point[]> => {
    const left = await edit(points, policy);
    if (points.some(({ fields }, at) => left[at]?.[0]?.fields !== fields) && omitted++ === 0)
      printWarning('values that a deletion selects are not copied; to store them anyway, use `lattice store import`');
    return left.flat();
  };
}

function sideOf(target: Partial<StoreConfig>): RepairSide {
  return repairSide(storeTargetSchema.parse({ ...target, timeoutMs: HOUR_MS }), { clock: systemClock }) as RepairSide;
}

/** A URL without a login that names one of the site's copies gets that copy's login and TLS settings. */
function writeOnlyCopy({ data, db, give }: StoreRepairOptions, url: string): TimeSeriesStore {
  const { data: given, error } = storeTargetSchema.safeParse({ url, database: db });
  if (given === undefined) throw new LatticeError('USAGE', `The URL ${error.issues[0]?.message}.`);
  if (!give)
    throw new LatticeError('USAGE', `Lattice cannot read from ${outputOf(given).title}. To fill it, add --give.`);
  const open = (config: StoreConfig) => createStore({ ...config, timeoutMs: 60_000 }, { clock: systemClock });
  const isBare = !/[@?]/.test(url) && !isContext(resolve(data));
  const listed = isBare ? loadSettings(resolve(data)).sections['gateway']?.['copies'] : [];
  const copies = storeTargetSchema.array().safeParse(listed).data ?? [];
  const known = copies.find((copy) => open(copy).name === open(given).name);
  const urls = copies.filter(({ driver }) => driver === given.driver).map((copy) => open(copy).name.split(' ').at(-1));
  if (known === undefined && urls.length > 0)
    io().stderr.write(`Warning: settings.yaml has a login only for ${urls.join(', ')}, not for this URL.\n`);
  return open(known ?? given);
}

function addressOf(text: string): Pick<StoreConfig, 'url' | 'username' | 'password'> {
  const { url, login } = parseEngineUrl('`store repair`', text, 'http://name:password@host:8086');
  return { url, ...login };
}

function summaryOf({ compared, differed, copied, refused }: RepairCounts, isCompared: boolean): string {
  const refusals = refused === 0 ? '' : `, ${count(refused)} were rejected`;
  const windows = isCompared ? `${count(differed)} of ${count(compared)} windows differed, ` : '';
  return `${windows}${count(copied)} points copied${refusals}`;
}

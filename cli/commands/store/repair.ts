import { resolve } from 'node:path';
import { count } from '../../../core/command/output.ts';
import { replaceLine } from '../../../core/command/terminal.ts';
import { EXIT, LatticeError } from '../../../core/errors/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import {
  type RepairCounts,
  type RepairSide,
  repair,
  repairSide,
  type StoreConfig,
  storeTargetSchema,
} from '../../../gateway/outputs/index.ts';
import { withStores } from './remote.ts';
import { startExternalRollups } from './rollups.ts';

export interface StoreRepairOptions {
  data: string;
  json: boolean;
  db?: string;
  /** Copies from the local store to the other one, instead of the reverse. */
  give: boolean;
  days?: number;
}

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** Exit code 1 when points were refused. Rejects with USAGE, STORE_UNREACHABLE, STORE_AUTH. */
export function storeRepair(options: StoreRepairOptions, url: string): Promise<number> {
  const there = addressOf(url);
  return withStores(resolve(options.data), 'repair', async ([store]) => {
    const own = sideOf({ ...store.account, url: store.url, database: store.database });
    const other = sideOf({ ...there, database: options.db ?? store.database });
    const nowMs = Math.floor(systemClock.wallMs());
    const fromMs = options.days === undefined ? 0 : nowMs - options.days * DAY_MS;
    const [from, to] = options.give ? [own, other] : [other, own];
    try {
      const counts = await repair(from, to, {
        clock: systemClock,
        signal: new AbortController().signal,
        span: [fromMs, nowMs + HOUR_MS],
        onProgress: (now) => {
          replaceLine(process.stderr, `${summaryOf(now)} …`);
        },
      });
      replaceLine(process.stderr);
      if (!options.give && counts.copied > 0) await startExternalRollups(resolve(options.data));
      const { atMs: _atMs, ...result } = counts;
      process.stdout.write(`${options.json ? JSON.stringify(result) : `${summaryOf(counts)}.`}\n`);
      return counts.refused === 0 ? EXIT.ok : EXIT.failed;
    } finally {
      await Promise.all([own.close(), other.close()]);
    }
  });
}

function sideOf(target: Partial<StoreConfig>): RepairSide {
  return repairSide(storeTargetSchema.parse({ ...target, timeoutMs: HOUR_MS }), { clock: systemClock }) as RepairSide;
}

function addressOf(text: string): { url: string; username?: string; password?: string } {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw new LatticeError('USAGE', `${text} is not a URL such as http://name:password@host:8086.`);
  }
  const [username, password] = [url.username, url.password].map(decodeURIComponent) as [string, string];
  url.username = '';
  url.password = '';
  return { url: url.href, ...(username === '' ? {} : { username, password }) };
}

function summaryOf({ compared, differed, copied, refused }: RepairCounts): string {
  const refusals = refused === 0 ? '' : `, ${count(refused)} were rejected`;
  return `${count(differed)} of ${count(compared)} windows differed, ${count(copied)} points copied${refusals}`;
}

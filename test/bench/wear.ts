import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { delay, systemClock } from '../../core/base/time/index.ts';
import { openLog } from '../../core/base/wal/index.ts';
import {
  type Block,
  bufferConfigSchema,
  encodeRecords,
  logOptionsOf,
  RecordBuffer,
  syncOptionsOf,
} from '../../gateway/pipeline/buffer/index.ts';
import { batchOf } from '../gateway/series/batch-of.ts';
import { writtenBytes } from './disk.ts';
import { rounded } from './figures.ts';
import { readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

/* Measures a gateway buffer's disk writes per reading, by default and with `buffer.wear: low`. See --help. */
const PER_SECOND = 200;
const SECONDS = 5;

const HELP = `npm run bench -- wear [OPTIONS]

What wears an SD card out: what a disk writes for a gateway's buffer, and its syncs, at a steady rate of readings; as it is, and with
\`buffer.wear: low\`. Whatever else is written to the disk meanwhile counts too.

  --rate N       readings a second (default: ${PER_SECOND})
  --seconds N    how long, for each of the two (default: ${SECONDS})
  --data DIR     where the buffer is: on a disk of this machine (default: ${tmpdir()})
  --json         ends in one line of figures
  --help         this text

Examples:
  $ npm run bench -- wear
  $ npm run bench -- wear --rate 20 --data /mnt/sd`;

const options = readOptions(HELP, { rate: TEXT, seconds: TEXT, data: { ...TEXT, default: tmpdir() } });
const perSecond = wholeNumber('rate', options.rate, PER_SECOND);
const readings = perSecond * wholeNumber('seconds', options.seconds, SECONDS);
await runIn(options.data, 'bench-wear', async (folder) => {
  const figures: OwnFigure[] = [];
  for (const wear of ['normal', 'low'] as const) figures.push(...(await measure(join(folder, wear), wear)));
  tellFigures('wear', figures, options.json);
});

async function measure(directory: string, wear: 'normal' | 'low'): Promise<OwnFigure[]> {
  const config = bufferConfigSchema.parse({ wear });
  const log = await openLog({ directory, ...logOptionsOf(config) }, { clock: systemClock });
  const buffer = new RecordBuffer({ log, clock: systemClock, ...syncOptionsOf(config) });
  const before = await writtenBytes(directory);
  const startMs = performance.now();
  const appends: Promise<void>[] = [];
  while (appends.length < readings) {
    appends.push(buffer.appendBlock(blockOf(appends.length), true, () => {}));
    const aheadMs = (appends.length * 1_000) / perSecond - (performance.now() - startMs);
    if (aheadMs > 1) await delay(systemClock, aheadMs);
  }
  await Promise.all(appends);
  await buffer.close();
  const bytes = (await writtenBytes(directory)) - before;
  const syncs = log.counters.groups;
  await log.close();
  return [
    figureOf(`${wear}: written for a reading`, rounded(bytes / readings, 0), 'bytes'),
    figureOf(`${wear}: syncs for a reading`, rounded(syncs / readings, 3), 'syncs'),
  ];
}

function blockOf(index: number): Block {
  const metrics = { temperature: 20 + (index % 100) / 10, humidity: 45.2, pressure: 1013.2 };
  const of = { site: 'home', device: `sensor-${index % 100}`, boot: 'b1x7f3k2', seq: 1 + Math.floor(index / 100) };
  const reading = { ...of, tsMs: 1_800_000_000_000 + index, timeQuality: 'sync' as const, metrics };
  const batch = batchOf([reading]);
  return { run: encodeRecords(batch, []), batch, from: 0, others: [] };
}

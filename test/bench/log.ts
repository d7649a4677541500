import { tmpdir } from 'node:os';
import { systemClock } from '../../core/base/time/index.ts';
import { openLog } from '../../core/base/wal/index.ts';
import { median, rounded } from './figures.ts';
import { FLAG, readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

/* Measures the durable log's append, read and recovery speed. See --help. */
const RECORDS = { whole: 1_000_000, quick: 200_000 };
const RECORD_BYTES = 100;
/** Appends in flight, as from many publishers with a window each. */
const IN_FLIGHT = 16_384;
const SINGLE_APPENDS = 500;
const READ_BYTES = 256 * 1024;
const RECOVERIES = 5;
const RECOVERY_GOAL_MB = 100;
const BYTES_PER_MB = 1e6;

const HELP = `npm run bench -- log [OPTIONS]

Measures the log that brokers, gateways and the store keep their data in: records of ${RECORD_BYTES} bytes appended and synced, read back, and recovered
as at the start of a process. Ends with code 1 when a goal is missed, with 2 when it cannot run. A whole run takes some ten seconds.

  --quick        ends sooner, with ${RECORDS.quick.toLocaleString('en')} records
  --records N    how many (default: ${RECORDS.whole})
  --data DIR     where the log is; it decides how long a sync takes (default: ${tmpdir()})
  --json         ends in one line of figures
  --help         this text

Examples:
  $ npm run bench -- log --data /mnt/ssd
  $ npm run bench -- log --json | tail -1`;

const options = readOptions(HELP, { quick: FLAG, records: TEXT, data: { ...TEXT, default: tmpdir() } });
const records = wholeNumber('records', options.records, options.quick ? RECORDS.quick : RECORDS.whole);
await runIn(options.data, 'bench-log', measure);

async function measure(directory: string): Promise<void> {
  let groups = 0;
  const where = { directory, onGroup: () => groups++ };
  let log = await openLog(where, { clock: systemClock });
  const payload = Buffer.alloc(RECORD_BYTES, 'x');

  const appendSeconds = await secondsOf(async () => {
    let window: Promise<number>[] = [];
    let oldest: Promise<unknown> = Promise.resolve();
    for (let index = 0; index < records; index++) {
      window.push(log.append(payload));
      if (window.length < IN_FLIGHT / 2) continue;
      await oldest;
      oldest = Promise.all(window);
      window = [];
    }
    await Promise.all([oldest, ...window]);
  });

  const singleSeconds = await secondsOf(async () => {
    for (let index = 0; index < SINGLE_APPENDS; index++) await log.append(payload);
  });

  const readSeconds = await secondsOf(async () => {
    let position = 0;
    while (position < log.durablePosition) {
      const [newest] = (await log.read(position, READ_BYTES)).slice(-1);
      if (newest === undefined) throw new Error(`the log gave nothing at ${position}`);
      position = newest.position + 1;
    }
  });

  const { bytes, durablePosition } = log;
  const recoverySeconds: number[] = [];
  for (let round = 0; round < RECOVERIES; round++) {
    await log.close();
    recoverySeconds.push(
      await secondsOf(async () => {
        log = await openLog(where, { clock: systemClock });
      }),
    );
    if (log.nextPosition !== durablePosition)
      throw new Error(`${log.nextPosition} of ${durablePosition} records came back`);
  }
  await log.close();
  const megabytes = rounded(bytes / BYTES_PER_MB / median(recoverySeconds), 0);
  const figures = [
    figureOf('appended and synced, many at once', rounded(records / appendSeconds, 0), 'records/s'),
    figureOf('records that share a sync', rounded(records / groups, 0), 'records'),
    figureOf('appended and synced, one at a time', rounded(SINGLE_APPENDS / singleSeconds, 0), 'records/s'),
    figureOf('read', rounded(durablePosition / readSeconds, 0), 'records/s'),
    figureOf('recovered', megabytes, 'MB/s', `>= ${RECOVERY_GOAL_MB}`, megabytes >= RECOVERY_GOAL_MB),
  ];
  tellFigures('log', figures, options.json);
}

async function secondsOf(work: () => Promise<void>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1_000;
}

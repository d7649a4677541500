import { execFileSync } from 'node:child_process';
import { chmodSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import { systemClock as clock, delay } from '../../core/base/time/index.ts';
import { isInstalled } from '../support/peers.ts';
import { POSTGRES, TestPostgres } from '../support/postgres.ts';
import { cpuMs } from './broker/proc.ts';
import { percentile, rounded } from './figures.ts';
import { Generator } from './ingest/generator.ts';
import { startLattice } from './ingest/lattice.ts';
import { endWithParent } from './processes.ts';
import { FLAG, readOptions, refuse, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const DEVICES = Array.from({ length: 1_000 }, (_, at) => `sensor-${at}`);
const LAG_MS_MAX = 2_000;
const SAMPLE_MS = 200;
const WARM_UP_MS = 3_000;
const RECOUNT_MS = 10_000;
const DRAIN_MS_MAX = 30_000;

const HELP = `npm run bench -- postgres [OPTIONS]

Runs \`lattice serve\` with a PostgreSQL copy while ${DEVICES.length} devices publish at QoS 1, and measures the copy's rate, lag and CPU. The lag is the
age of the newest row of a device, less its publishing interval. The peer is psql's COPY of the same rows into the same table,
as fast as it can. Run npm run build first. Exits with 1 if the copy does not keep up, and with 2 if it cannot run.

  --quick      publish for 8 s instead of 40 s
  --rate N     readings per second (default: 10000)
  --data DIR   a folder on the disk to use (default: ${tmpdir()})
  --json       end with one line of JSON
  --help       show this text`;

const options = readOptions(HELP, { quick: FLAG, rate: TEXT, data: { ...TEXT, default: tmpdir() } });
const perSecond = wholeNumber('rate', options.rate, 10_000);
const durationMs = options.quick ? 8_000 : 40_000;
if (!isInstalled(POSTGRES)) refuse('It needs PostgreSQL: apt-get install postgresql');

await runIn(options.data, 'bench-postgres', async (folder) => {
  chmodSync(folder, 0o711);
  const server = await new TestPostgres(folder).create();
  endWithParent(server.pids()[0] as number);
  const url = await server.database('lattice');
  const node = await startLattice('serve', { folder, settings: { gateway: { copies: [{ url }] } } });
  const generator = new Generator();
  process.once('exit', () => generator.close());
  await generator.open({ ...node, site: node.endpoints.site, devices: DEVICES, connections: 50 });
  const observer = new pg.Client(url);
  await observer.connect();
  const number = async (text: string): Promise<number> =>
    Number((await observer.query(`SELECT (${text}) n`)).rows[0].n);
  const newestMs = () =>
    number(`SELECT extract(epoch FROM max(time)) * 1000 FROM lattice_readings WHERE device = '${DEVICES.at(-1)}'`);
  const cpu = (): [number, number] => [cpuMs(node.pids[0] as number), serverCpuMs(server)];

  const startMs = Math.ceil(clock.wallMs()) + 100;
  const [cpuBefore, lagsMs] = [cpu(), [] as number[]];
  const publishing = generator.publish({ boot: 'b', startMs, perSecond, durationMs });
  const intervalMs = (DEVICES.length * 1_000) / perSecond;
  await delay(clock, WARM_UP_MS);
  // Ends with the last reading's arrival, or at the limit.
  for (let seenMs = 0; seenMs < startMs + durationMs - intervalMs; await delay(clock, SAMPLE_MS)) {
    seenMs = Math.max(startMs, await newestMs());
    lagsMs.push(Math.max(0, clock.wallMs() - seenMs - intervalMs));
    if (clock.wallMs() > startMs + durationMs + DRAIN_MS_MAX) break;
  }
  const { acknowledged } = await publishing;
  // Recount until all readings are stored or the count stops growing. When the PostgreSQL output falls behind, it writes the newest
  // readings first, so older ones may still be buffered after the newest have arrived.
  let atEnd: number | undefined;
  let [stored, before, elapsedS, nodeMs, serverMs] = [0, -1, 0, 0, 0];
  while (stored < acknowledged && stored > before) {
    if (before >= 0) await delay(clock, RECOUNT_MS);
    [nodeMs = 0, serverMs = 0] = cpu().map((ms, at) => ms - (cpuBefore[at] as number));
    [before, elapsedS] = [stored, (clock.wallMs() - startMs) / 1_000];
    stored = await number('SELECT count(*) FROM (SELECT DISTINCT device, seq FROM lattice_readings) readings');
    atEnd ??= stored;
  }
  const rows = await number('SELECT count(*) FROM lattice_readings');
  const bytes = await number("SELECT pg_total_relation_size('lattice_readings')");
  await node.stop();

  const psql = (...commands: string[]) =>
    execFileSync(join(server.bin, 'psql'), [
      '-qX',
      '-v',
      'ON_ERROR_STOP=1',
      url,
      ...commands.map((each) => `-c${each}`),
    ]);
  const file = join(folder, 'rows.tsv');
  psql(`\\copy lattice_readings TO '${file}'`, 'TRUNCATE lattice_readings');
  const [copyStartMs, copyCpuMs] = [clock.monotonicMs(), serverCpuMs(server)];
  psql(`\\copy lattice_readings FROM '${file}'`);
  const copyS = (clock.monotonicMs() - copyStartMs) / 1_000;
  await observer.end();
  const perRowUs = (ms: number): number => rounded((ms * 1_000) / rows, 1);
  const lagMs = Math.round(percentile(lagsMs, 0.99));
  const wanted = (perSecond * durationMs) / 1_000;
  const figures = [
    figureOf('readings in PostgreSQL', stored, '', `= ${wanted}`, stored === wanted && acknowledged === wanted),
    figureOf('backlog when the newest arrived', acknowledged - (atEnd ?? 0), '', '= 0', atEnd === acknowledged),
    figureOf('rate, until the last row', Math.round(stored / elapsedS), 'readings/s'),
    figureOf('rows', Math.round(rows / elapsedS), 'rows/s'),
    figureOf('lag, median', Math.round(percentile(lagsMs, 0.5)), 'ms'),
    figureOf('lag, p99', lagMs, 'ms', `<= ${LAG_MS_MAX}`, lagMs <= LAG_MS_MAX),
    figureOf('CPU of lattice serve', Math.round(nodeMs / elapsedS / 10), '% of a core'),
    figureOf('CPU of PostgreSQL', Math.round(serverMs / elapsedS / 10), '% of a core'),
    figureOf('CPU of PostgreSQL per row', perRowUs(serverMs), 'µs'),
    figureOf('disk per row, with the index', Math.round(bytes / rows), 'bytes'),
    figureOf('peer, psql COPY: rate', Math.round(stored / copyS), 'readings/s'),
    figureOf('peer, psql COPY: CPU of PostgreSQL per row', perRowUs(serverCpuMs(server) - copyCpuMs), 'µs'),
  ];
  await server.destroy();
  tellFigures('postgres', figures, options.json);
});

/** The CPU time of the server's processes, including those that have ended (fields 16 and 17 of /proc/PID/stat). */
function serverCpuMs(server: TestPostgres): number {
  const ticksOf = (pid: number): number[] => {
    try {
      return (readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1] as string)
        .split(' ')
        .slice(11, 15)
        .map(Number);
    } catch {
      return [];
    }
  };
  return (
    10 *
    server
      .pids()
      .flatMap(ticksOf)
      .reduce((sum, ticks) => sum + ticks, 0)
  );
}

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../../cli/clients/eventually.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { createReader } from '../../core/clients/store-client/index.ts';
import { SITE } from '../../core/site/local-mesh/index.ts';
import { isInstalled } from '../support/peers.ts';
import { rounded } from './figures.ts';
import { sample } from './footprint/measure.ts';
import { Generator } from './ingest/generator.ts';
import { checkCases, FLAG, readOptions, refuse, runIn, TEXT, TEXTS, wholeNumber } from './program.ts';
import { HISTORY_MINUTES, INTERVAL_MS, measureHistory } from './scaling/history.ts';
import { type Engines, type Site, startSite } from './scaling/site.ts';
import { figureOf } from './tell.ts';

/* Measures a site's resource use on each engine. See --help. */
/** The warm-up lets every device report once, and the measurement spans one checkpoint of the gateway. */
const FULL = { sizes: [1_000, 10_000], warmUpMs: INTERVAL_MS, measureMs: 15_000 };
const QUICK = { sizes: [1_000], warmUpMs: 1_000, measureMs: 4_000 };
/** A longer warm-up for VictoriaMetrics: the gateway uses less CPU until its window of writes to replay has filled. */
const REPLAY_WARM_UP_MS = 17_000;
const STORED_TIMEOUT_MS = 30_000;

const CASES: Record<string, Engines & { peer?: Parameters<typeof isInstalled>[0] }> = {
  embedded: { title: 'Embedded store', driver: 'embedded' },
  victoria: { title: 'VictoriaMetrics', driver: 'victoriametrics', peer: 'victoria-metrics' },
  influxd: { title: 'InfluxDB 1', driver: 'influx', peer: 'influxd' },
  etcd: { title: 'Embedded store, etcd', driver: 'embedded', hasEtcd: true, peer: 'etcd' },
};

const COLUMNS = {
  cpuPercent: ['CPU', '%'],
  storeCpuPercent: ['Store CPU', '%'],
  pssMb: ['Memory', 'MB'],
  storePssMb: ['Store memory', 'MB'],
  writtenKbPerS: ['Disk writes', 'kB/s'],
  bytesPerReading: ['On disk', 'B/reading'],
  deviceQueryMs: ['Device query', 'ms'],
  fleetQueryMs: ['Fleet query', 'ms'],
} as const;
type Column = keyof typeof COLUMNS;
type Cost = Partial<Record<Column, number>>;

const HELP = `npm run bench -- scaling [OPTIONS]

Measures what a site of one broker and one gateway costs while each device, on its own connection, publishes a reading every
${INTERVAL_MS / 1_000} s: CPU, memory (PSS) and disk writes. Then adds ${HISTORY_MINUTES} minutes of history, and measures its size and two dashboard queries.
Prints the table in docs/reference/test-methods.md. Writes are those of the whole disk, so run it on a quiet machine. Linux only.
Takes about six minutes. Exits with 2 if it cannot run, or if a reading is not stored.

  embedded   the embedded store and the built-in Raft
  victoria   VictoriaMetrics as the store
  influxd    InfluxDB 1 as the store
  etcd       the embedded store, and one etcd member instead of Raft

  --quick       ${QUICK.sizes} devices, measured for ${QUICK.measureMs / 1_000} s instead of ${FULL.measureMs / 1_000} s
  --devices N   size of the fleet; repeatable (default: ${FULL.sizes.join(' and ')})
  --case NAME   run only this case; repeatable
  --data DIR    a folder on the disk to measure (default: ${tmpdir()})
  --json        end with one line of JSON
  --help        show this text

Examples:
  $ npm run bench -- scaling --quick
  $ npm run bench -- scaling --case victoria --devices 5000 --json`;

const options = readOptions(HELP, { quick: FLAG, devices: TEXTS, case: TEXTS, data: { ...TEXT, default: tmpdir() } });
checkCases(options.case, Object.keys(CASES));
const pace = options.quick ? QUICK : FULL;
const sizes = options.devices?.map((text) => wholeNumber('devices', text, 0)) ?? pace.sizes;
const chosen = Object.entries(CASES).flatMap(([name, engines]) =>
  options.case?.includes(name) === false ? [] : engines,
);
for (const { peer } of chosen) {
  if (peer && !isInstalled(peer)) refuse(`${peer} is missing: see CONTRIBUTING.md, or choose other cases with --case.`);
}

await runIn(options.data, 'bench-scaling', async (parent) => {
  const columns = Object.entries(COLUMNS) as [Column, (typeof COLUMNS)[Column]][];
  const printRow = (cells: string[]): unknown => process.stdout.write(`| ${cells.join(' | ')} |\n`);
  printRow(['Devices', 'Engines', ...columns.map(([, heading]) => heading.join(', '))]);
  process.stdout.write(`|${'---|'.repeat(columns.length + 2)}\n`);
  const figures = [];
  for (const size of sizes) {
    for (const engines of chosen) {
      const folder = await mkdtemp(join(parent, 'site-'));
      const site = await startSite(engines, size, folder);
      const cost = await measure(site, engines, size, folder).finally(() => site.stop());
      await rm(folder, { recursive: true });
      const cells = columns.map(([key]) => cost[key]?.toLocaleString('en', { maximumSignificantDigits: 3 }) ?? '–');
      printRow([size.toLocaleString('en'), engines.title, ...cells]);
      for (const [key, [name, unit]] of columns) {
        const value = cost[key];
        if (value !== undefined)
          figures.push(figureOf(`${engines.title}, ${size} devices: ${name}`, rounded(value, 1), unit));
      }
    }
  }
  if (options.json) process.stdout.write(`${JSON.stringify({ bench: 'scaling', figures })}\n`);
});

async function measure(site: Site, { title, driver, hasEtcd }: Engines, size: number, folder: string): Promise<Cost> {
  const { brokers, username, password } = site.mesh.endpoints;
  const devices = Array.from({ length: size }, (_, index) => `bench-${index}`);
  const warmUpMs = driver === 'victoriametrics' && !options.quick ? REPLAY_WARM_UP_MS : pace.warmUpMs;
  const load = { folder, warmUpMs, measureMs: pace.measureMs };
  const say = (step: string): unknown => process.stderr.write(`${title}, ${size} devices: ${step}\n`);
  const generator = new Generator();
  try {
    const ports = brokers.map(({ port }) => port);
    say('connecting');
    await generator.open({ ports, username, password, site: SITE, devices, connections: size });
    say('publishing');
    const [all, store, { sent }] = await Promise.all([
      sample(site, load),
      sample({ pids: [site.store.pid] }, load),
      generator.publish({
        boot: 'scaling',
        startMs: Math.ceil(systemClock.wallMs()),
        perSecond: (size * 1_000) / INTERVAL_MS,
        durationMs: warmUpMs + pace.measureMs,
      }),
    ]);
    say('counting');
    await assertStored(site, sent);
    // Stop the mesh first: influxd compacts only while nothing is written, and a gateway keeps writing its health.
    if (driver !== 'embedded') await site.mesh.interrupt();
    if (!hasEtcd) say('writing the history');
    // Skip the history measurement in the etcd case, since etcd does not affect it.
    const history = hasEtcd ? {} : await measureHistory(site, devices, sent);
    return { ...all, storeCpuPercent: store.cpuPercent, storePssMb: store.pssMb, ...history };
  } finally {
    generator.close();
  }
}

/** Throws unless the store has every reading, since a site that drops readings would look cheap. */
async function assertStored({ store: { config } }: Site, sent: number): Promise<void> {
  const reader = createReader(config, { clock: systemClock });
  const check = async (): Promise<void> => {
    const { points } = await reader.countReadings();
    if (points !== sent) throw new Error(`${config.driver} has ${points} of ${sent} readings.`);
  };
  await eventually(check, STORED_TIMEOUT_MS, 500).finally(() => reader.close());
}

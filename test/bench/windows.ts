import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectAsync } from 'mqtt';
import { eventually } from '../../cli/clients/eventually.ts';
import { MINUTE_MS, systemClock } from '../../core/base/time/index.ts';
import { meshTopic } from '../../core/protocol/index.ts';
import { SITE } from '../../core/site/local-mesh/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { cpuMs } from './broker/proc.ts';
import { median, rounded } from './figures.ts';
import { startSite } from './fleet/site.ts';
import { pssBytes } from './footprint/measure.ts';
import { untilStored } from './ingest/until-stored.ts';
import { readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const HELP = `npm run bench -- windows [OPTIONS]

Runs two \`lattice serve\`, whose devices have each sent a reading a minute for an hour. One has the rule \`change(weight, 1h) < -2\`, and the
other \`weight < 2\`. Both then take the same readings in turns, as fast as they can, and the figure is the median of their CPU times. It also
measures the windows' memory, and the CPU time of filling them from the store. It takes about 2 minutes.
Exit code 1 when a goal is missed, 2 when it cannot run.

  --devices N   default: 10000
  --rounds N    default: 7, each of 6 readings a device
  --json        ends in one line of figures
  --help        this text`;

const RATIO_MAX = 1.5;
const [IDLE_MS, IDLE_CPU_MS] = [3_000, 150];
const PAST_MINUTES = 66;
const READINGS_PER_ROUND = 6;
const WAIT = [10 * MINUTE_MS, 500] as const;

const options = readOptions(HELP, { devices: TEXT, rounds: TEXT });
const [devices, rounds] = [wholeNumber('devices', options.devices, 10_000), wholeNumber('rounds', options.rounds, 7)];

await runIn(tmpdir(), 'bench-windows', async (folder) => {
  await using cleanup = new AsyncDisposableStack();
  // The sites start one after the other, since two could choose the same ports.
  const sides = await Array.fromAsync(['weight < 2', 'change(weight, 1h) < -2'], (when) =>
    siteWith(when, folder, cleanup),
  );
  const costsUs = sides.map((): number[] => []);
  // The first round compiles the code.
  for (let round = 0; round <= rounds; round++)
    for (const [at, { pid, report, drained }] of sides.entries()) {
      const beforeMs = cpuMs(pid);
      for (let count = 0; count < READINGS_PER_ROUND; count++) await report();
      await drained();
      console.error(`round ${round}, site ${at}: ${cpuMs(pid) - beforeMs} CPU-ms`);
      if (round > 0) costsUs[at]?.push((1_000 * (cpuMs(pid) - beforeMs)) / devices / READINGS_PER_ROUND);
    }
  const [plainUs = 0, windowUs = 0] = costsUs.map(median);
  const [plain, windowed] = sides as [(typeof sides)[0], (typeof sides)[0]];
  const [plainMb = 0, windowMb = 0] = sides.map(({ pid }) => pssBytes(pid) / 2 ** 20);
  const ratio = rounded(windowUs / plainUs, 2);
  const figures = [
    figureOf('a reading under a threshold', rounded(plainUs, 1), 'CPU-µs'),
    figureOf('a reading under a one-hour change', rounded(windowUs, 1), 'CPU-µs'),
    figureOf('change against threshold', ratio, '×', `at most ${RATIO_MAX}`, ratio <= RATIO_MAX),
    figureOf('memory under a threshold', Math.round(plainMb), 'MB'),
    figureOf('memory under a one-hour change', Math.round(windowMb), 'MB'),
    figureOf('starting the threshold rule', rounded(plain.startMs / 1_000, 1), 'CPU-s'),
    figureOf('starting the change rule, with its refill', rounded(windowed.startMs / 1_000, 1), 'CPU-s'),
  ];
  tellFigures('windows', figures, options.json);
});

/** A site with an hour of readings and a rule. The last device breaks the rule, so its alarm shows that the rule works. */
async function siteWith(when: string, folder: string, cleanup: AsyncDisposableStack) {
  const site = await startSite(mkdtempSync(join(folder, 'site-')), {});
  cleanup.defer(() => site.stop());
  await untilStored(site);
  const client = await connectAsync(`mqtt://127.0.0.1:${site.ports[0]}`, {
    username: site.username,
    password: site.password,
  });
  cleanup.defer(() => client.endAsync(true));
  const [pid, topics] = [
    site.pids[0] as number,
    Array.from({ length: devices }, (_, at) => meshTopic(SITE, `d${at}`, 'state')),
  ];
  let sent = 0;
  const readingOf = (weight = 40 + (sent % 7) / 10) => ({ weight, temperature: 20, humidity: 50 + (sent % 5) });
  const publish = (payloadOf: (at: number) => string) =>
    Promise.all(topics.map((topic, at) => client.publishAsync(topic, payloadOf(at), { qos: 1 })));
  const report = async (): Promise<void> => {
    sent++;
    const [normal, low] = [JSON.stringify(readingOf()), JSON.stringify(readingOf(1))];
    await publish((at) => (at === devices - 1 ? low : normal));
  };
  const drained = () =>
    eventually(
      async () => {
        const [series] = await queryStore(
          site,
          `SELECT count("weight") FROM "reading" WHERE "device" = 'd${devices - 1}'`,
        );
        if (Number(series?.values[0]?.[1]) !== sent) throw new Error('The readings are not stored.');
      },
      ...WAIT,
    );
  const startMs = Math.floor(systemClock.wallMs());
  const past = JSON.stringify(
    Array.from({ length: PAST_MINUTES }, () => ({ ts: startMs - (PAST_MINUTES - sent++) * MINUTE_MS, ...readingOf() })),
  );
  await publish(() => past);
  await report();
  await drained();
  const beforeMs = cpuMs(pid);
  await site.command('alert', 'add', 'swarm', '--when', when);
  await report();
  await eventually(
    async () => {
      const { active } = JSON.parse(await site.command('alert', 'list', '--json'));
      if (active.length !== 1 || active[0].isMissing) throw new Error(`${active.length} alerts are open, not 1.`);
    },
    WAIT[0],
    3_000,
  );
  // Windows are filled in no fixed order, so only an idle node has filled them all.
  for (let lastMs = -Infinity; cpuMs(pid) - lastMs > IDLE_CPU_MS; await sleep(IDLE_MS)) lastMs = cpuMs(pid);
  return { pid, report, drained, startMs: cpuMs(pid) - beforeMs };
}

import { tmpdir } from 'node:os';
import { measureCapacity } from './hub/capacity.ts';
import { measureBacklog, measureTraffic } from './hub/link.ts';
import { checkCases, FLAG, readOptions, runIn, TEXT, TEXTS, wholeNumber } from './program.ts';
import { type OwnFigure, tellFigures } from './tell.ts';

const HELP = `npm run bench -- hub [OPTIONS]

Measures a hub and its sites on \`lattice serve\`. A site has 25 sensors that report four metrics each minute.
Exit code 1 when a goal is missed, 2 when it cannot run. The first two cases need root, for network namespaces.

  traffic           IP bytes in both directions of such a site and of an idle one, over 16 minutes, scaled to 30 days
  backlog           a week's readings through a link of 50 kbit/s, and the age of the hub's latest values meanwhile
  embedded          simulated sites for 3 minutes: the hub's CPU, memory and latency, and the Sites page in Chromium
  victoriametrics   the same on VictoriaMetrics

  --case NAME   only this case; repeatable
  --sites N     default: 500
  --quick       minutes of 3 seconds for the traffic, 6 hours of backlog, and 50 sites that send every 6 seconds
  --json        ends in one line of figures
  --help        this text

Example:
  $ npm run bench -- hub --case victoriametrics --sites 5000`;

const options = readOptions(HELP, { quick: FLAG, case: TEXTS, sites: TEXT });
const { quick } = options;
const load = { sites: wholeNumber('sites', options.sites, quick ? 50 : 500), intervalMs: quick ? 6_000 : 60_000 };
const CASES: Record<string, (folder: string) => Promise<OwnFigure[]>> = {
  traffic: (folder) => measureTraffic(folder, quick ? 3_000 : 60_000),
  backlog: (folder) => measureBacklog(folder, quick ? 6 : 168),
  embedded: (folder) => measureCapacity(folder, 'embedded', load),
  victoriametrics: (folder) => measureCapacity(folder, 'victoriametrics', load),
};
checkCases(options.case, Object.keys(CASES));

await runIn(tmpdir(), 'bench-hub', async (folder) => {
  const figures: OwnFigure[] = [];
  for (const name of options.case ?? Object.keys(CASES)) {
    process.stderr.write(`Measuring ${name} …\n`);
    for (const figure of await CASES[name]!(folder)) figures.push({ ...figure, name: `${name}: ${figure.name}` });
  }
  tellFigures('hub', figures, options.json);
});

import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { backupFile, backups } from './aged/backups.ts';
import { againstInfluxd, againstRelease, withTenfoldHistory } from './aged/commands.ts';
import { pages } from './aged/pages.ts';
import { live, writing } from './aged/resources.ts';
import { progress, Sites } from './aged/sites.ts';
import { checkCases, FLAG, readOptions, runIn, TEXT, TEXTS, wholeNumber } from './program.ts';
import { type OwnFigure, tellFigures } from './tell.ts';

const HELP = `npm run bench -- aged [OPTIONS]

Measures \`lattice serve\` with the year of a small business: 30 sensors each minute and 10 meters every 10 s, 47 million readings.
Times are medians, without a command's start-up. Run \`npm run build\` first. Exit code 1 when a goal is missed, 2 when it cannot run.

  --case NAME   only this case; repeatable
                  write     CPU and memory to write the year, against Debian's influxd; renews both cached histories
                  queries   a year's consumption and daily means against influxd, and \`status\` against an empty site
                  release   a month's record, the consumption job and a rename, against Lattice 0.4.0. That would take an hour
                            to write the year, so it gets the year of one meter and only a month of the other devices.
                  tenfold   queries of one range on ten years of a meter and a sensor that report each minute, against one year
                  pages     Home, a meter's page and Energy in Chromium, against Home on an empty site
                  live      CPU, memory and disk writes of these sites while the 40 devices report
                  backups   snapshots, a download and their restore, against \`influxd backup -portable\`; needs GNU time
                  file      a backup file and the memory of its restore; needs GNU time
  --days N      of history (default: 365)
  --minutes N   of the live case (default: 15)
  --cache DIR   keeps the histories, about 1 GB (default: ~/.cache/lattice-bench); delete it after changing the store
  --quick       35 days and 2 minutes
  --json        ends in one line of figures
  --help        this text

Example:
  $ npm run bench -- aged --case queries --case pages`;

const cache = { ...TEXT, default: join(homedir(), '.cache/lattice-bench') };
const options = readOptions(HELP, { quick: FLAG, case: TEXTS, days: TEXT, minutes: TEXT, cache });
const days = wholeNumber('days', options.days, options.quick ? 35 : 365);
const minutes = wholeNumber('minutes', options.minutes, options.quick ? 2 : 15);
const CASES = {
  write: writing,
  queries: againstInfluxd,
  release: againstRelease,
  tenfold: withTenfoldHistory,
  pages,
  live,
  backups,
  file: backupFile,
};
checkCases(options.case, Object.keys(CASES));

await runIn(tmpdir(), 'bench-aged', async (folder) => {
  const sites = new Sites(options.cache, folder, days);
  const figures: OwnFigure[] = [];
  for (const [name, measure] of Object.entries(CASES)) {
    if (options.case?.includes(name) === false) continue;
    progress(`Case ${name}`);
    figures.push(...(await measure(sites, minutes)));
  }
  tellFigures('aged', figures, options.json, { days, minutes });
});

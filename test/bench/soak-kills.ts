import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EXIT_INTERRUPTED, runDrill } from '../../cli/commands/chaos/drill.ts';
import { planFaults } from '../../cli/commands/chaos/plan.ts';
import { statusText } from '../../cli/offline/status/status.ts';
import { messageOf } from '../../core/base/errors/index.ts';
import { FLAG, readOptions, refuse, TEXT, wholeNumber } from './program.ts';
import { tellFigures } from './tell.ts';

/* A long run of the `lattice chaos` drill, reported as a benchmark. See --help. */
const FAULTS = 100;
const LOSE_FOLDER_EVERY = 15;
const LOGS = join('.artifacts', 'soak-kills');

const HELP = `npm run soak:kills [-- OPTIONS]

Runs two brokers, three gateways and a store while 60 devices publish 180 readings a second at QoS 1: numbered (a tenth of them sent
twice), plain and retained. A random process gets SIGKILL at random times, also while others recover. Every ${LOSE_FOLDER_EVERY}th fault deletes
the data folder too, of a broker and a gateway in turn.

Every acknowledged reading must be stored once, timestamped within a second of its publication. Exempt are only those that a
broker accepted between the last complete check of the store and the loss of its folder. \`lattice status\` must report each lost
broker folder, and agree with the store. Exits with 1 otherwise, and with 2 if it cannot run. Logs are left in ${LOGS}.

  --kills N        number of faults (default: ${FAULTS}, about 8 minutes)
  --keep-folders   delete no folder; the totals of status must then be exact
  --seed TEXT      decides the victims and the pauses (default: the time)
  --data DIR       where the mesh keeps its data (default: ${tmpdir()})
  --port-base N    first port to allocate (default: a free range)
  --json           end with one line of JSON
  --help           show this text

Examples:
  $ npm run soak:kills -- --kills 20
  $ npm run soak:kills -- --seed 1734500000000 --json | tail -1`;

const options = readOptions(HELP, {
  kills: TEXT,
  'keep-folders': FLAG,
  'port-base': TEXT,
  seed: { ...TEXT, default: String(Date.now()) },
  data: { ...TEXT, default: tmpdir() },
});
const faults = wholeNumber('kills', options.kills, FAULTS);
const { seed } = options;
const wipeEvery = options['keep-folders'] ? 0 : LOSE_FOLDER_EVERY;

say(`seed ${seed}`);
rmSync(LOGS, { recursive: true, force: true });
const result = await runDrill(planFaults({ seed, faults, wipeEvery, freezeEvery: 0, damageEvery: 0, clockEvery: 0 }), {
  // The launcher uses the bundle if it is up to date, which halves each restart.
  entry: join(import.meta.dirname, '../../bin/lattice.js'),
  tempDir: options.data,
  portBase: options['port-base'] === undefined ? undefined : wholeNumber('port-base', options['port-base'], 0),
  logs: LOGS,
  onEvent: say,
}).catch((error) => refuse(messageOf(error)));
if (result === undefined) process.exit(EXIT_INTERRUPTED);
say(`\n${statusText(result.status)}\n`);
const figures = result.checks.map((check) => ({ ...check, peer: null }));
tellFigures('soak-kills', figures, options.json, { seed });
process.exit();

function say(line: unknown): void {
  process.stdout.write(`${line}\n`);
}

import { cpSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gatewayStatus } from '../../cli/clients/gateway-api.ts';
import { statusText } from '../../cli/commands/status/status.ts';
import { meshDelivery } from '../../core/protocol/index.ts';
import { seededRandom } from '../../core/random/index.ts';
import { delay, systemClock } from '../../core/time/index.ts';
import { CountingDevices, type Publication } from '../support/counting-devices.ts';
import { eventually } from '../support/eventually.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { assertShardsBalanced, kill, readmitGateway, statusOf } from '../support/mesh-faults.ts';
import { endWithParent } from './processes.ts';
import { FLAG, readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

/* Kills the processes of a mesh at random while devices publish, then looks up every reading in the store. See --help. */
const FAULTS = 100;
const LOSE_FOLDER_EVERY = 15;
const PAUSE_MS_MAX = 2_500;
const REPORT_EVERY = 10;
const TIMEOUT_MS = 90_000;
const BROKERS = ['broker-1', 'broker-2'];
const GATEWAYS = ['gateway-1', 'gateway-2', 'gateway-3'];
const NAMES = [...BROKERS, ...GATEWAYS, 'store'];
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
  --json           end with one line of JSON
  --help           show this text

Examples:
  $ npm run soak:kills -- --kills 20
  $ npm run soak:kills -- --seed 1734500000000 --json | tail -1`;

const options = readOptions(HELP, {
  kills: TEXT,
  'keep-folders': FLAG,
  seed: { ...TEXT, default: String(Date.now()) },
  data: { ...TEXT, default: tmpdir() },
});
const faults = wholeNumber('kills', options.kills, FAULTS);
/** Readings that may have been on a lost disk only. */
const exempt = new Set<Publication>();
let lostJournals = 0;
await runIn(options.data, 'soak-kills', soak);

async function soak(folder: string): Promise<void> {
  say(`seed ${options.seed}`);
  const mesh = await TestMesh.prepare(folder);
  // The launcher uses the bundle if it is up to date, which halves each restart.
  mesh.entry = join(import.meta.dirname, '../../bin/lattice.js');
  await mesh.up('--no-demo');
  endWithParent(mesh.pid);
  rmSync(LOGS, { recursive: true, force: true });
  process.prependListener('exit', () => cpSync(join(mesh.dataDir, 'logs'), LOGS, { recursive: true }));
  const fleets = [
    new CountingDevices(mesh, 'numbered', { isNumbered: true }),
    new CountingDevices(mesh, 'plain'),
    new CountingDevices(mesh, 'retained', { retain: true }),
  ];
  const stops = fleets.map((fleet) => fleet.flow(100, 3));
  await injectFaults(mesh, fleets);
  await Promise.all(stops.map((stop) => stop()));
  await untilStored(fleets);
  const ofStatus = await statusFigures(mesh);
  const ofFleets = await Promise.all(fleets.map(fleetFigures));
  await mesh.interrupt();
  tellFigures('soak-kills', [...ofFleets.flat(), ...ofStatus], options.json, { seed: options.seed });
}

async function injectFaults(mesh: TestMesh, fleets: readonly CountingDevices[]): Promise<void> {
  const random = seededRandom(options.seed);
  const pick = (names: readonly string[]): string => names[random.below(names.length)] as string;
  const startMs = performance.now();
  const victims: string[] = [];
  for (let fault = 1; fault <= faults; fault++) {
    await delay(systemClock, random.below(PAUSE_MS_MAX));
    if (options['keep-folders'] || fault % LOSE_FOLDER_EVERY > 0) {
      const name = pick(NAMES);
      await untilServing(mesh, name);
      await kill(mesh, name);
      victims.push(name);
    } else {
      const name = pick((fault / LOSE_FOLDER_EVERY) % 2 === 1 ? BROKERS : GATEWAYS);
      await (BROKERS.includes(name) ? loseBroker(mesh, name, fleets) : loseGateway(mesh, name));
      victims.push(`${name} (folder)`);
    }
    if (fault % REPORT_EVERY > 0 && fault < faults) continue;
    say(
      `${((performance.now() - startMs) / 60_000).toFixed(1)} min, ${fault} of ${faults}: ${victims.splice(0).join(', ')}`,
    );
  }
}

/** A process that is killed while it loads its code has nothing to lose. */
async function untilServing({ endpoints }: TestMesh, name: string): Promise<void> {
  const url = [...endpoints.brokers, ...endpoints.gateways].find(({ id }) => id === name)?.http ?? endpoints.store.url;
  await eventually(async () => (await fetch(`${url}/health`)).text(), TIMEOUT_MS, 200);
}

async function loseBroker(mesh: TestMesh, name: string, fleets: readonly CountingDevices[]): Promise<void> {
  await untilServing(mesh, name);
  // The exemption must not cover a loss from an earlier fault.
  const checkedMs = Date.now();
  await untilStored(fleets);
  await kill(mesh, name, { loseFolder: true });
  lostJournals++;
  for (const sent of fleets.flatMap((fleet) => fleet.sent)) {
    if (BROKERS[sent.broker] === name && (sent.acknowledgedMs ?? checkedMs) >= checkedMs) exempt.add(sent);
  }
}

async function loseGateway(mesh: TestMesh, name: string): Promise<void> {
  // Readmission needs a quorum of the others.
  await eventually(() => assertShardsBalanced(mesh), TIMEOUT_MS, 500);
  await kill(mesh, name, { loseFolder: true });
  await untilServing(mesh, name);
  await readmitGateway(mesh, name);
}

/** Waits for the readings acknowledged so far. Any that never arrive show in the final figures. */
async function untilStored(fleets: readonly CountingDevices[]): Promise<void> {
  const nowMs = Date.now();
  const check = async (fleet: CountingDevices): Promise<void> => {
    const due = (await fleet.compare()).missing.filter(
      (sent) => Number(sent.acknowledgedMs) <= nowMs && !exempt.has(sent),
    );
    if (due.length > 0)
      throw new Error(`${due.length} ${fleet.prefix} readings are missing, first ${JSON.stringify(due[0])}`);
  };
  await Promise.all(fleets.map((fleet) => eventually(() => check(fleet), TIMEOUT_MS, 1_000).catch(say)));
}

async function fleetFigures(fleet: CountingDevices): Promise<OwnFigure[]> {
  const { missing, twice, mistimed } = await fleet.compare();
  const lost = missing.filter((sent) => !exempt.has(sent)).length;
  return [
    figureOf(`${fleet.prefix}: sent`, fleet.sent.length, 'readings'),
    figureOf(`${fleet.prefix}: lost with a broker's folder`, missing.length - lost, 'readings'),
    exactly(`${fleet.prefix}: acknowledged and not stored`, lost, 0),
    exactly(`${fleet.prefix}: stored twice`, twice.length, 0),
    exactly(`${fleet.prefix}: timestamp off by over 1 s`, mistimed.length, 0),
  ];
}

async function statusFigures(mesh: TestMesh): Promise<OwnFigure[]> {
  await eventually(() => assertDrained(mesh), TIMEOUT_MS, 1_000).catch(say);
  const status = await statusOf(mesh);
  say(`\n${statusText(status)}\n`);
  if (status.delivery === undefined) throw new Error('No gateway responds.');
  const { counts, gaps } = status.delivery;
  if (lostJournals > 0) await lattice('gap', 'ack', '--all', '--data', mesh.dataDir);
  // A lost journal takes its latest counts with it.
  const uncounted = Number(status.storePoints) - counts.stored;
  const isCounted = uncounted === 0 || (uncounted > 0 && lostJournals > 0);
  return [
    figureOf('status: stored and not counted', uncounted, 'readings', lostJournals > 0 ? '>= 0' : '= 0', isCounted),
    exactly('status: queued, rejected or overwritten', counts.queued + counts.rejected + counts.overwritten, 0),
    exactly('status: gaps', gaps.length, lostJournals, ''),
    exactly('status: exit code', Number(status.code), Math.min(lostJournals, 1), ''),
    exactly('status: exit code after gap ack', Number((await statusOf(mesh)).code), 0, ''),
  ];
}

async function assertDrained(mesh: TestMesh): Promise<void> {
  await assertShardsBalanced(mesh);
  for (const gateway of mesh.endpoints.gateways) {
    const delivery = meshDelivery([await gatewayStatus(mesh.endpoints, gateway)]);
    const drained = delivery?.origins.filter(({ state, counts }) => state === 'up' && counts.queued === 0);
    if (drained?.length !== BROKERS.length)
      throw new Error(`${gateway.id} sees queued readings or an unreachable broker`);
  }
}

function exactly(name: string, value: number, goal: number, unit = 'readings'): OwnFigure {
  return figureOf(name, value, unit, `= ${goal}`, value === goal);
}

function say(line: unknown): void {
  process.stdout.write(`${line}\n`);
}

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { eventually } from '../../cli/clients/eventually.ts';
import { messageOf } from '../../core/base/errors/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { ENTRY, lattice, TestMesh } from '../support/mesh.ts';
import { percentile, rounded } from './figures.ts';
import { FLAG, readOptions, refuse, TEXT, wholeNumber } from './program.ts';
import { type HandOver, killOwner } from './shards/hand-over.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

/* Measures shard failover time over repeated gateway kills, on real processes under load. See --help. */
const HAND_OVER_MS_MAX = 2_000;
const KILLS = 20;
/** With --quick: deadlines from process start for the last kill and for the last wait. */
const QUICK_MS = { lastKill: 22_000, lastWait: 15_000 };
/** Effectively unlimited: the benchmark stops the fleet. */
const FLEET_S = 3_600;
const DEVICES = 90;
const INTERVAL_MS = 200;

const HELP = `npm run bench -- shards [OPTIONS]

A whole mesh on this machine, three gateways, ${DEVICES} devices with ${1_000 / INTERVAL_MS} readings a second each. One gateway after the other is killed by
SIGKILL: how long until the store has the first reading of one of its devices that was published after the kill, written by the
gateway that stood by; and how long until the dead one has its shards again once it is started. Every third kill, about, is the
leader's, whose site has to elect another first. At the end every reading that was acknowledged has to be in the store once.
Ends with code 1 when a goal is missed, with 2 when it cannot run. A whole run takes some three minutes.

  --quick       ends in 45 s, with as many kills as there is time for
  --kills N     kills (default: ${KILLS})
  --json        ends in one line of figures
  --help        this text

Examples:
  $ npm run bench -- shards --quick
  $ npm run bench -- shards --json | tail -1`;

interface FleetCounts {
  sent: number;
  acknowledged: number;
}

interface Outcome extends FleetCounts {
  stored: number;
  isClosed: boolean;
}

const options = readOptions(HELP, { quick: FLAG, kills: TEXT });
const kills = wholeNumber('kills', options.kills, KILLS);
await run(options.quick, kills, options.json).catch((error: unknown) => {
  refuse(`It could not be finished: ${messageOf(error)}`);
});

async function run(quick: boolean, kills: number, json: boolean): Promise<void> {
  const mesh = await TestMesh.start('--no-demo');
  try {
    const fleet = runFleet(mesh);
    await eventually(async () => {
      if ((await countOf(mesh)) < DEVICES * 3) throw new Error('The fleet has not begun.');
    });
    const handOvers: HandOver[] = [];
    // performance.now() counts from the start of this process.
    const hasTimeUntil = (atMs: number): boolean => !quick || performance.now() < atMs;
    // Kill the next gateway only once the last one is back, since losing two of three would lose the quorum.
    const isWhole = (): boolean => handOvers.at(-1)?.backMs !== undefined && hasTimeUntil(QUICK_MS.lastKill);
    while (handOvers.length < kills && (handOvers.length === 0 || isWhole())) {
      const gateway = `gateway-${(handOvers.length % 3) + 1}`;
      const fleetOf = { prefix: 'bench', devices: DEVICES };
      const handOver = await killOwner(mesh, gateway, fleetOf, () => hasTimeUntil(QUICK_MS.lastWait));
      handOvers.push(handOver);
      process.stdout.write(`${lineOf(handOver)}\n`);
    }
    fleet.stop();
    report(handOvers, await settled(mesh, await fleet.counts), json);
  } finally {
    await mesh.destroy();
  }
}

/** Starts devices that publish until stop(). `counts` resolves afterwards. */
function runFleet(mesh: TestMesh): { counts: Promise<FleetCounts>; stop: () => void } {
  const scenario = join(mesh.dataDir, 'bench.yaml');
  const fleet = { kind: 'simulated', prefix: 'bench', count: DEVICES, intervalMs: INTERVAL_MS };
  writeFileSync(scenario, stringify({ brokers: ['mqtt://127.0.0.1:1'], fleets: [fleet] }));
  const args = ['sim', scenario, '--data', mesh.dataDir, '--duration-s', String(FLEET_S), '--json'];
  const child = spawn(process.execPath, [ENTRY, ...args], { stdio: ['ignore', 'pipe', 'inherit'] });
  process.once('exit', () => child.kill('SIGKILL'));
  let stdout = '';
  child.stdout.on('data', (chunk) => {
    stdout += chunk;
  });
  const counts = once(child, 'close').then(() => JSON.parse(stdout.trim().split('\n').at(-1) ?? '{}') as FleetCounts);
  counts.catch(() => {});
  return { counts, stop: () => child.kill('SIGINT') };
}

/** The stored count once delivery accounting balances, or after the last try. */
async function settled(mesh: TestMesh, counts: FleetCounts): Promise<Outcome> {
  const look = async (): Promise<Outcome> => {
    const { stdout } = await lattice('status', '--json', '--data', mesh.dataDir);
    return { ...counts, stored: await countOf(mesh), isClosed: JSON.parse(stdout).closed === true };
  };
  let last = await look();
  for (let tries = 0; tries < 8 && (lostIn(last) > 0 || !last.isClosed); tries++) last = await look();
  return last;
}

/** Only acknowledged readings count: unacknowledged ones may or may not be stored. */
function lostIn({ acknowledged, stored }: Outcome): number {
  return Math.max(0, acknowledged - stored);
}

async function countOf(mesh: TestMesh): Promise<number> {
  const [series] = await queryStore(mesh.endpoints, `SELECT count("seq") FROM "reading" WHERE "device" =~ /^bench-/`);
  return Number(series?.values[0]?.[1] ?? 0);
}

function lineOf({ gateway, wasLeader, shards, mapMs, storedMs, backMs }: HandOver): string {
  const who = `${gateway}${wasLeader ? ', the leader' : ''}`;
  const back = backMs === undefined ? '' : `; back ${Math.round(backMs)} ms after its start`;
  const [map, stored] = [mapMs, storedMs].map(Math.round);
  return `${who.padEnd(22)} ${shards} shards: a new map after ${map} ms, first reading stored after ${stored} ms${back}`;
}

function report(handOvers: readonly HandOver[], outcome: Outcome, json: boolean): void {
  const { sent, stored, isClosed } = outcome;
  const lost = lostIn(outcome);
  const tooMany = Math.max(0, stored - sent);
  const of = (name: string, key: 'mapMs' | 'storedMs' | 'backMs', part: number, goalMs?: number): OwnFigure => {
    const times = handOvers.flatMap((handOver) => handOver[key] ?? []);
    const value = rounded(percentile(times, part), 0);
    const goal = goalMs === undefined ? '' : `<= ${goalMs}`;
    return figureOf(name, value, 'ms', goal, goalMs === undefined || value <= goalMs);
  };
  const figures = [
    figureOf('kills', handOvers.length, ''),
    of('kill to new map, median', 'mapMs', 0.5),
    of('kill to first reading stored by the stand-by, median', 'storedMs', 0.5),
    of('kill to first reading stored by the stand-by, p99', 'storedMs', 0.99, HAND_OVER_MS_MAX),
    ...(handOvers.some(({ backMs }) => backMs !== undefined)
      ? [of('start to all shards back, median', 'backMs', 0.5), of('start to all shards back, p99', 'backMs', 0.99)]
      : []),
    figureOf('readings sent', sent, ''),
    figureOf('readings lost', lost, '', '= 0', lost === 0),
    figureOf('readings stored twice', tooMany, '', '= 0', tooMany === 0),
    figureOf('account closed', Number(isClosed), '', '= 1', isClosed),
  ];
  tellFigures('shards', figures, json);
}

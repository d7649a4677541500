import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { eventually } from '../../cli/clients/eventually.ts';
import { editAccounts } from '../../cli/offline/accounts/brokers.ts';
import { mergeGrants } from '../../core/auth/index.ts';
import { addDevice } from '../../core/site/accounts/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { startModbusServer } from '../support/modbus.ts';
import { cpuMs } from './broker/proc.ts';
import { rounded } from './figures.ts';
import { endWithParent } from './processes.ts';
import { FLAG, readOptions, TEXT, wholeNumber } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const HELP = `npm run bench -- polling [OPTIONS]

Has \`lattice serve\` poll 20 registers of each unit of a pymodbus server every second, and measures the whole node's CPU, storage
included. The peer is a pymodbus client loop that stores nothing. Then a second node joins, and the first is killed.
Exit code 1 when a goal is missed.

  --units N     1 to 247, default: 200
  --quick       measure for 5 s instead of 30 s, after a shorter warm-up
  --json        ends in one line of figures
  --help        this text`;

const options = readOptions(HELP, { units: TEXT, quick: FLAG });
const units = Array.from({ length: wholeNumber('units', options.units, 200) }, (_, at) => at + 1);
const [WARM_UP_S, MEASURED_S, PEER_S] = options.quick ? [5, 5, 3] : [20, 30, 5];
const REGISTERS = 20;
const GOALS = { cpuPercent: 15, storedPercent: 99, takeoverS: 15 };
const registers = Array.from({ length: REGISTERS }, (_, at) => ({ name: `r${at}`, input: at, scale: 0.1, unit: 'V' }));
const randomValues = () =>
  Object.fromEntries(
    units.map((unit) => [unit, { input: { 0: registers.map(() => 2_200 + Math.floor(Math.random() * 200)) } }]),
  );

async function cpuPercent(pid: number, seconds: number): Promise<number> {
  const [beforeMs, startMs] = [cpuMs(pid), performance.now()];
  await sleep(seconds * 1_000);
  return rounded((100 * (cpuMs(pid) - beforeMs)) / (performance.now() - startMs), 1);
}

async function stored({ endpoints }: TestMesh, fromMs: number, toMs: number): Promise<number> {
  const query = `SELECT count(r0) FROM reading WHERE time >= ${fromMs}ms AND time < ${toMs}ms`;
  return Number((await queryStore(endpoints, query))[0]?.values?.[0]?.[1] ?? 0);
}

const server = await startModbusServer(randomValues());
const changing = setInterval(() => void server.set(randomValues()), 1_000);
const [first, second] = [await TestMesh.prepare(), await TestMesh.prepare()];
first.command = second.command = 'serve';
try {
  const script = fileURLToPath(new URL('polling-peer.py', import.meta.url));
  const peer = spawn('/usr/bin/python3', [script, ...[server.port, units.length, REGISTERS].map(String)]);
  const forget = endWithParent(peer.pid as number);
  await once(peer.stdout, 'data');
  const peerPercent = await cpuPercent(peer.pid as number, PEER_S);
  peer.kill();
  forget();

  await first.up();
  await editAccounts(first.dataDir, async (admin) => {
    for (const unit of units) {
      const poll = { kind: 'modbus', everyMs: 1_000, settings: { url: server.url(unit), map: { registers } } };
      await addDevice(admin, `unit-${unit}`, { acl: mergeGrants({}), poll, audit: (_, action) => action() });
    }
  });
  await sleep(WARM_UP_S * 1_000);
  const fromMs = Date.now();
  const percent = await cpuPercent(first.pid, MEASURED_S);

  const { stdout } = await lattice('token', 'create', '--json', '--data', first.dataDir);
  const due = units.length * MEASURED_S;
  await sleep(2_000);
  const polls = await stored(first, fromMs, fromMs + MEASURED_S * 1_000);
  await second.up('--join', JSON.parse(stdout).token);
  await sleep(10_000);
  process.kill(first.pid, 'SIGKILL');
  const killedMs = Date.now();
  const resumedMs = await eventually(
    async () => {
      const query = `SELECT first(r0) FROM reading WHERE time > ${killedMs}ms GROUP BY device`;
      const series = await queryStore(second.endpoints, query);
      if (series.length < units.length) throw new Error(`Only ${series.length} units are polled again.`);
      return Math.max(...series.map(({ values }) => new Date(values?.[0]?.[0] as string).getTime()));
    },
    60_000,
    1_000,
  );
  const takeoverS = rounded((resumedMs - killedMs) / 1_000, 1);
  const isStored = 100 * polls >= GOALS.storedPercent * due;
  const figures = [
    figureOf('CPU of the node', percent, '% of a core', `under ${GOALS.cpuPercent}`, percent < GOALS.cpuPercent),
    figureOf('CPU of the pymodbus loop', peerPercent, '% of a core'),
    figureOf('polls due', due, ''),
    figureOf('polls stored', polls, '', `at least ${GOALS.storedPercent}%`, isStored),
    figureOf('takeover of the last unit', takeoverS, 's', `under ${GOALS.takeoverS}`, takeoverS < GOALS.takeoverS),
  ];
  tellFigures('polling', figures, options.json, { units: units.length, registers: REGISTERS });
} finally {
  clearInterval(changing);
  await Promise.all([first.destroy(), second.destroy(), server.stop()]);
}

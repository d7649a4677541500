import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DAY_MS, MINUTE_MS } from '../../core/base/time/index.ts';
import { median, rounded } from './figures.ts';
import { checkCases, FLAG, readOptions, runIn, TEXT, TEXTS, wholeNumber } from './program.ts';
import { type Cost, costOf, onNewSite } from './sim/cost.ts';
import { storedReadings, writeReadings } from './sim/readings.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

const MODEL = join(import.meta.dirname, 'sim/climate.ts');
const FULL = { fleet: { devices: 10_000, intervalMs: 2_000, readings: 300_000 }, history: { devices: 100, days: 30 } };
const QUICK = { fleet: { devices: 500, intervalMs: 250, readings: 20_000 }, history: { devices: 100, days: 1 } };
const GOALS = { model: 1.5, history: 2 };

const HELP = `npm run bench -- sim [OPTIONS]

Measures the CPU time of \`lattice sim\` with a device model. Each command runs against a new \`lattice serve\`.
Exit code 1 when a goal is missed, 2 when it cannot run.

  model      ${FULL.fleet.devices.toLocaleString('en')} devices from a model and as many built-in ones each send ${FULL.fleet.readings.toLocaleString('en')} readings of four metrics.
             The goal applies to the simulator alone, and together with the node.
  history    --history ${FULL.history.days}d of ${FULL.history.devices} devices at one reading a minute, against \`lattice store import\` of the readings that it
             stored, as CSV and as line protocol. The goal applies to the command and the node together.

  --case NAME   only this case; repeatable
  --rounds N    report the median of N rounds (default: 1)
  --quick       ${QUICK.fleet.devices} devices, and one day of history; start-up then weighs more
  --json        ends in one line of figures
  --help        this text`;

const options = readOptions(HELP, { quick: FLAG, case: TEXTS, rounds: TEXT });
checkCases(options.case, Object.keys(GOALS));
const rounds = wholeNumber('rounds', options.rounds, 1);
const size = options.quick ? QUICK : FULL;
const isChosen = (name: string): boolean => options.case?.includes(name) ?? true;

await runIn(tmpdir(), 'bench-sim', async (folder) => {
  const figures: OwnFigure[] = [];
  if (isChosen('model')) {
    const { model, builtIn } = await medians(() => measureFleets(folder));
    figures.push(
      ...costs('Built-in devices', builtIn),
      ...costs('Devices from a model', model),
      ratio('Model / built-in: simulator', model.commandMs / builtIn.commandMs, GOALS.model),
      ratio('Model / built-in: with the node', totalMs(model) / totalMs(builtIn), GOALS.model),
    );
  }
  if (isChosen('history')) {
    const { history, csv, lp } = await medians(() => measureHistory(folder));
    figures.push(
      ...costs('Simulated history', history),
      ...costs('Import of CSV', csv),
      ...costs('Import of line protocol', lp),
      ratio('History / import of CSV', totalMs(history) / totalMs(csv), GOALS.history),
      ratio('History / import of line protocol', totalMs(history) / totalMs(lp), GOALS.history),
    );
  }
  tellFigures('sim', figures, options.json, { ...size, rounds });
});

async function measureFleets(folder: string): Promise<Record<'builtIn' | 'model', Cost>> {
  const { devices, intervalMs, readings } = size.fleet;
  const flags = `--devices ${devices} --interval-ms ${intervalMs} --readings ${readings} --seed 1`.split(' ');
  const measure = (...file: string[]) =>
    onNewSite(folder, async (site) => {
      const cost = await costOf(site, 'sim', ...file, ...flags);
      assertStored(await storedReadings(site), readings);
      return cost;
    });
  return { builtIn: await measure(), model: await measure(MODEL) };
}

async function measureHistory(folder: string): Promise<Record<'history' | 'csv' | 'lp', Cost>> {
  const { devices, days } = size.history;
  const flags = `--devices ${devices} --interval-ms ${MINUTE_MS} --history ${days}d --duration-s 5 --seed 1`.split(' ');
  const files = { csv: join(folder, 'readings.csv'), lp: join(folder, 'readings.lp') };
  const { history, readings } = await onNewSite(folder, async (site) => {
    const fromMs = Date.now() - (days + 1) * DAY_MS;
    const history = await costOf(site, 'sim', MODEL, ...flags);
    const readings = await storedReadings(site);
    // Each device's first reading is due at some time in its first minute.
    assertStored(readings, devices * ((days * DAY_MS) / MINUTE_MS - 1));
    await writeReadings(site, fromMs, files);
    return { history, readings };
  });
  const imported = (file: string) =>
    onNewSite(folder, async (site) => {
      const cost = await costOf(site, 'store', 'import', file);
      assertStored(await storedReadings(site), readings);
      return cost;
    });
  return { history, csv: await imported(files.csv), lp: await imported(files.lp) };
}

async function medians<Side extends string>(measure: () => Promise<Record<Side, Cost>>): Promise<Record<Side, Cost>> {
  const all: Record<Side, Cost>[] = [];
  while (all.length < rounds) all.push(await measure());
  const result = { ...all[0] } as Record<Side, Cost>;
  for (const side in result) {
    const of = (part: keyof Cost): number => median(all.map((round) => round[side][part]));
    result[side] = { commandMs: of('commandMs'), nodeMs: of('nodeMs') };
  }
  return result;
}

function assertStored(stored: number, expected: number): void {
  if (stored < expected) throw new Error(`The store has ${stored} of ${expected} readings.`);
}

function totalMs({ commandMs, nodeMs }: Cost): number {
  return commandMs + nodeMs;
}

function costs(name: string, { commandMs, nodeMs }: Cost): OwnFigure[] {
  return [
    figureOf(`${name}: CPU of the command`, rounded(commandMs / 1_000, 2), 's'),
    figureOf(`${name}: CPU of the node`, rounded(nodeMs / 1_000, 2), 's'),
  ];
}

function ratio(name: string, value: number, max: number): OwnFigure {
  return figureOf(name, rounded(value, 2), '×', `at most ${max}`, value <= max);
}

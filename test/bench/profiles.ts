import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../cli/clients/eventually.ts';
import { callSite } from '../../cli/clients/gateway-api.ts';
import { GATEWAY } from '../../core/operations/gateway.ts';
import { cpuMs } from './broker/proc.ts';
import { reportOnce } from './fleet/measure.ts';
import { startSite } from './fleet/site.ts';
import { FLAG, readOptions, runIn } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const HELP = `npm run bench -- profiles [OPTIONS]

Gives a profile with a calibration, a formula and a shadow setting to 50,000 devices that have reported, on a \`lattice serve\`. Counts the keys
that this adds to the KV store and the documents that it adds to the shared state, once every device has reported again. Neither may grow with
the devices. It takes about two minutes.
Exit code 1 when a goal is missed, 2 when it cannot run.

  --quick   only 2,000 devices
  --json    ends in one line of figures
  --help    this text`;

/** The profile, its collection's head, the audit entries, and what the node records meanwhile for other reasons. */
const RECORDS_MAX = 50;

const options = readOptions(HELP, { quick: FLAG });
const devices = options.quick ? 2_000 : 50_000;

await runIn(tmpdir(), 'bench-profiles', async (folder) => {
  const site = await startSite(folder, {});
  await using _ = { [Symbol.asyncDispose]: site.stop };
  const json = async (...args: string[]) => JSON.parse(await site.command(...args, '--json'));
  const spent = async (work: () => Promise<unknown>): Promise<number> => {
    const beforeMs = cpuMs(site.pids[0] as number);
    await work();
    return Math.round(cpuMs(site.pids[0] as number) - beforeMs);
  };
  const round = async (): Promise<void> => {
    await reportOnce(site, devices);
    await eventually(() => site.command('status'));
  };
  const records = async () => {
    await sleep(5_000);
    const { state } = await callSite({ data: site.dataDir }, GATEWAY.status);
    return { docs: state.docs, keys: (await json('kv', 'get', 'lattice/', '--prefix')).keyValues.length };
  };

  await round();
  const before = await records();
  const setMs = await spent(() => json('metric', 'set', 'd*', 'temperature', '--offset', '1'));
  await json('metric', 'add', 'd*', 'dew_point', '--formula', 'dew_point(temperature, humidity)');
  await round();
  const { matches } = await json('profile', 'set', 'd', '--shadow', 'intervalMs=60000');
  const last = `d${devices - 1}`;
  const [{ metrics }, { state }] = [await json('device', 'show', last), await json('shadow', 'get', last)];
  const hasProfile = metrics.temperature === 21 && metrics.dew_point > 0 && state.desired.intervalMs === 60_000;
  const after = await records();

  const added = (name: string, count: number) =>
    figureOf(name, count, '', `at most ${RECORDS_MAX}`, count <= RECORDS_MAX);
  const figures = [
    figureOf(
      'devices that have the profile',
      hasProfile ? matches : 0,
      '',
      `${devices}`,
      hasProfile && matches === devices,
    ),
    added('keys added to the KV store', after.keys - before.keys),
    added('documents added to the shared state', after.docs - before.docs),
    figureOf("the node's CPU to add the profile", setMs, 'CPU-ms'),
  ];
  tellFigures('profiles', figures, options.json);
});

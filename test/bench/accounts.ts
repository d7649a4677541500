import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { editAccounts } from '../../cli/offline/accounts/brokers.ts';
import type { AccountChange } from '../../core/auth/index.ts';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { meshTopic } from '../../core/protocol/index.ts';
import { TestMesh } from '../support/mesh.ts';
import { childrenCpuMs, cpuMs } from './broker/proc.ts';
import { rounded } from './figures.ts';
import { FLAG, readOptions, runIn } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

const BATCH = 500;
/** The server is at rest once it uses less CPU than this in a second. */
const RESTING_MS = 40;

const HELP = `npm run bench -- accounts [OPTIONS]

Grows one \`lattice serve\` from 500 to 50,000 device accounts. At each size it restarts the server, and measures adding and showing one
device: the mean CPU time of the command and the server together, and the bytes that both write to files and sockets.
Exit code 1 when a goal is missed, 2 when it cannot run.

  --quick   5,000 accounts, and fewer runs
  --json    ends in one line of figures
  --help    this text`;

const options = readOptions(HELP, { quick: FLAG });
const [SMALL, LARGE] = [500, options.quick ? 5_000 : 50_000];
/** A multiple of 33 changes covers whole cycles of the account cache's smallest layer. */
const RUNS = options.quick ? { api: 33, add: 5, show: 3 } : { api: 132, add: 33, show: 10 };

await runIn(tmpdir(), 'bench-accounts', async (folder) => {
  await using cleanup = new AsyncDisposableStack();
  const mesh = cleanup.adopt(await TestMesh.prepare(folder), (started) => started.destroy());
  mesh.command = 'serve';
  await mesh.up();
  const small = await measure(mesh, 0, SMALL);
  const large = await measure(mesh, SMALL, LARGE);
  const figures = [...small].flatMap(([key, { name, value, unit }]) => {
    const grown = large.get(key)?.value as number;
    const goal = name === 'restart' ? [] : ([`at most ${2 * value}`, grown <= 2 * value] as const);
    return [
      figureOf(`${name}, ${SMALL} accounts`, value, unit),
      figureOf(`${name}, ${LARGE} accounts`, grown, unit, ...goal),
    ];
  });
  tellFigures('accounts', figures, options.json);
});

async function measure(mesh: TestMesh, from: number, to: number) {
  const { site } = mesh.endpoints;
  for (let at = from; at < to; at += BATCH) {
    const names = Array.from({ length: BATCH }, (_, index) => `fr-${at + index}`);
    const changes = names.map((name): [string, AccountChange] => [
      name,
      { role: 'device', isRemoved: false, issue: 1 },
    ]);
    await editAccounts(mesh.dataDir, (admin) => admin.writeAll(changes), { names });
  }
  await mesh.interrupt();
  await mesh.up();
  await untilResting(mesh);
  const results = new Map<string, { name: string; value: number; unit: string }>();
  const note = (name: string, value: number, unit: string) => results.set(name + unit, { name, value, unit });
  note('restart', rounded(cpuMs(mesh.pid) / 1_000, 1), 'CPU-s');
  await mesh.cli('pub', meshTopic(site, 'fr-1', 'state'), '{"temperature":-20}');
  const cases: [name: string, runs: number, run: (at: number) => Promise<unknown>][] = [
    [
      'POST /devices',
      RUNS.api,
      (at) => callGateways(mesh.endpoints, DEVICES.add, { params: { site, device: `api-${to}-${at}` }, body: {} }),
    ],
    ['device add', RUNS.add, (at) => mesh.cli(`device add cli-${to}-${at}`)],
    ['device show', RUNS.show, () => mesh.cli('device show fr-1')],
    ['device show, never reported', RUNS.show, () => mesh.cli('device show fr-2')],
  ];
  for (const [name, runs, run] of cases) {
    // The first run loads code, in the server too.
    await run(runs);
    await untilResting(mesh);
    const used = () => [cpuMs(mesh.pid) + childrenCpuMs(), writtenBytes(mesh.pid) + writtenBytes('self')] as const;
    const [beforeMs, beforeBytes] = used();
    for (let at = 0; at < runs; at++) await run(at);
    await untilResting(mesh);
    const [afterMs, afterBytes] = used();
    note(name, rounded((afterMs - beforeMs) / runs, 1), 'CPU-ms');
    note(name, Math.round((afterBytes - beforeBytes) / runs), 'bytes');
  }
  return results;
}

/** Includes the children that have exited. */
function writtenBytes(pid: number | 'self'): number {
  return Number(/^wchar: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'latin1'))?.[1]);
}

async function untilResting({ pid }: TestMesh): Promise<void> {
  for (let tries = 0; tries < 120; tries++) {
    const beforeMs = cpuMs(pid);
    await sleep(1_000);
    if (cpuMs(pid) - beforeMs < RESTING_MS) return;
  }
  throw new Error('The server does not come to rest.');
}

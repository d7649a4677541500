import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { GATEWAY_SEMI_SPACE_MIB, smallProcess } from '../../cli/commands/up/supervised.ts';
import { hashPassword } from '../../core/auth/index.ts';
import { freePort } from '../support/free-port.ts';
import { ENTRY } from '../support/mesh.ts';
import { percentile, rounded } from './figures.ts';
import type { GatewayReport, GatewaySetUp, Phase } from './outage/gateway.ts';
import { endWithParent } from './processes.ts';
import { FLAG, readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

/* Measures recovery from a store outage: backlog drain rate, live reading latency and memory. See --help. */
const WHOLE = { backlog: 3_600_000, liveS: 600 };
const QUICK = { backlog: 300_000, liveS: 25 };
const LIVE_PER_SECOND = 1_000;
const GOALS = { drainPerSecond: 50_000, liveMs: 2_000, residentMb: 250 };
const SITE_KEY = 'a site key of the benchmark';
const GATEWAY = fileURLToPath(new URL('outage/gateway.ts', import.meta.url));

const HELP = `npm run bench -- outage [OPTIONS]

A store was away for an hour at ${LIVE_PER_SECOND.toLocaleString('en')} readings a second: ${WHOLE.backlog.toLocaleString('en')} readings wait in a gateway's buffer on disk. Then it is back,
while as many come in as before. Measures how quickly the backlog drains, how late live readings are in the store meanwhile, and the
memory of the process that copies (the gateway's buffer, account and replicator, without its broker). At the end the store has to have every
reading once. Ends with code 1 when a goal is missed, with 2 when it cannot run.

  --quick          ends in 45 s, with ${QUICK.backlog.toLocaleString('en')} readings
  --backlog N      readings that wait (default: ${WHOLE.backlog})
  --json           ends in one line of figures
  --help           this text

Examples:
  $ npm run bench -- outage --quick
  $ npm run bench -- outage --json | tail -1`;

const options = readOptions(HELP, { quick: FLAG, backlog: TEXT });
const extent = options.quick ? QUICK : WHOLE;
const backlog = wholeNumber('backlog', options.backlog, extent.backlog);
await runIn(tmpdir(), 'bench-outage', measure);

async function measure(folder: string): Promise<void> {
  const setUp: Omit<GatewaySetUp, 'phase'> = {
    directory: join(folder, 'gateway'),
    url: `http://127.0.0.1:${await freePort()}`,
    siteKey: SITE_KEY,
    username: 'bench',
    password: 'correct horse',
    backlog,
    livePerSecond: LIVE_PER_SECOND,
    liveMsMax: extent.liveS * 1_000,
  };
  const { execArgv, env } = smallProcess(GATEWAY_SEMI_SPACE_MIB);
  const run = (phase: Phase): ChildProcess => {
    const child = fork(GATEWAY, [JSON.stringify({ ...setUp, phase })], { execArgv, env: { ...env, ...process.env } });
    child.once('exit', endWithParent(child.pid as number));
    return child;
  };
  // Fill the buffer in a separate process, so that its memory is not measured.
  const [code] = (await once(run('fill'), 'exit')) as [number];
  if (code !== 0) throw new Error(`the buffer could not be filled: ${code}`);
  const gateway = run('copy');
  await once(gateway, 'message');
  process.stdout.write(`${backlog.toLocaleString('en')} readings wait; the store comes back.\n`);
  const store = await startStore(folder, setUp);
  store.once('exit', endWithParent(store.pid as number));
  const ended = once(gateway, 'exit').then(([code]) => Promise.reject(new Error(`the gateway ended with ${code}`)));
  const [report] = (await Promise.race([once(gateway, 'message'), ended])) as [GatewayReport];
  tell(report, setUp);
}

async function startStore(
  folder: string,
  { url, siteKey, username, password }: Omit<GatewaySetUp, 'phase'>,
): Promise<ChildProcess> {
  const config = join(folder, 'store.yaml');
  const accounts = [{ username, passwordHash: await hashPassword(password), role: 'operator' }];
  const listen = { port: Number(new URL(url).port) };
  writeFileSync(config, JSON.stringify({ site: 'bench', dataDir: join(folder, 'store'), listen, siteKey, accounts }));
  return spawn(process.execPath, [ENTRY, 'store', '--config', config], { stdio: 'ignore' });
}

function tell(report: GatewayReport, { backlog }: Pick<GatewaySetUp, 'backlog'>): void {
  const { drainMs, liveLatenciesMs, residentBytesMax, stored, appended } = report;
  const drained = rounded(backlog / (drainMs / 1_000), 0);
  const live = rounded(percentile(liveLatenciesMs, 0.99), 0);
  const resident = rounded(residentBytesMax / 1e6, 0);
  const figures = [
    figureOf('backlog drained', drained, 'readings/s', `>= ${GOALS.drainPerSecond}`, drained >= GOALS.drainPerSecond),
    figureOf('live readings stored after, p99', live, 'ms', `<= ${GOALS.liveMs}`, live <= GOALS.liveMs),
    figureOf('resident memory, most', resident, 'MB', `<= ${GOALS.residentMb}`, resident <= GOALS.residentMb),
    figureOf('readings that the store lacks', appended - stored, '', '= 0', appended === stored),
  ];
  tellFigures('outage', figures, options.json);
}

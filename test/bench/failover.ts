import { tmpdir } from 'node:os';
import { seededRandom } from '../../core/base/random/index.ts';
import { isInstalled } from '../support/peers.ts';
import { ETCD_DEFAULT, ETCD_FAST, etcdVersion, LATTICE } from './failover/contenders.ts';
import type { Contender } from './failover/places.ts';
import { figuresOf, type Results, reportText } from './failover/report.ts';
import { type Extent, measureRound, type Round } from './failover/round.ts';
import { FLAG, readOptions, refuse, runIn, TEXT, wholeNumber } from './program.ts';

/*
 * Benchmarks three gateways against three etcd members: the write outage after losing the leader, and steady-state speed. See
 * --help.
 */
const WHOLE = { rounds: 5, kills: 100, freezes: 20, warmUpMs: 500, measureMs: 3_000 };
const QUICK = { rounds: 1, kills: 100, freezes: 20, warmUpMs: 200, measureMs: 500 };
const QUICK_ROUND_MS_MAX = 13_500;

const HELP = `npm run bench -- failover [OPTIONS]

Three members on this machine, each a process with its disk, which syncs: from SIGKILL of the leader (and from SIGSTOP, after which
nothing but its silence tells) to the first write that is acknowledged, by a client that tries each survivor every 5 ms. The same
of Debian's etcd, with its default timers and with ours, in turn; one client in the same words (etcd's JSON gateway) drives both.
Ends with code 1 when a goal is missed, with 2 when it cannot run. A whole run takes some twenty minutes.

  --quick       ends in 45 s: one short round, with as many kills as there is time for
  --kills N     kills of each contender, over all rounds (default: ${WHOLE.kills})
  --freezes N   the same of freezes (default: ${WHOLE.freezes})
  --rounds N    rounds, each with fresh folders; ratios are given from the least to the most of them (default: ${WHOLE.rounds})
  --data DIR    where the members keep their data; it decides how long a sync takes (default: ${tmpdir()})
  --json        ends in one line of figures
  --help        this text

Examples:
  $ npm run bench -- failover --quick
  $ npm run bench -- failover --kills 10 --freezes 5 --rounds 2
  $ npm run bench -- failover --json --data /mnt/ssd | tail -1`;

const options = readOptions(HELP, {
  quick: FLAG,
  kills: TEXT,
  freezes: TEXT,
  rounds: TEXT,
  data: { ...TEXT, default: tmpdir() },
});
const usual = options.quick ? QUICK : WHOLE;
const kills = wholeNumber('kills', options.kills, usual.kills);
const freezes = wholeNumber('freezes', options.freezes, usual.freezes);
const rounds = wholeNumber('rounds', options.rounds, usual.rounds);
if (!isInstalled('etcd')) refuse('etcd is missing: apt-get install etcd-server');
await runIn(options.data, 'bench-failover', compare);

async function compare(folder: string): Promise<void> {
  const extent: Extent = {
    ...usual,
    kills: Math.ceil(kills / rounds),
    freezes: Math.ceil(freezes / rounds),
    roundMsMax: options.quick ? QUICK_ROUND_MS_MAX : Number.POSITIVE_INFINITY,
  };
  process.stdout.write(`Three members of Lattice, or of etcd ${etcdVersion()}; data in ${options.data}, fsync on.\n`);
  const results = await measure(folder, extent);
  process.stdout.write(reportText(results));
  const figures = figuresOf(results);
  const missed = figures.filter(({ ok }) => !ok);
  const goals = figures.filter(({ goal }) => goal !== '').length;
  process.stdout.write(`\n${goals - missed.length} of ${goals} figures with a goal reach it.\n`);
  if (options.json) process.stdout.write(`${JSON.stringify({ bench: 'failover', figures })}\n`);
  if (missed.length > 0) process.exitCode = 1;
}

/** Alternates the contenders, so that a slowing machine affects all equally. */
async function measure(parent: string, extent: Extent): Promise<Results> {
  const random = seededRandom('failover');
  const results = { ours: [] as Round[], etcdFast: [] as Round[], etcdDefault: [] as Round[] };
  const once = async (contender: Contender, into: Round[]): Promise<void> => {
    const text = `round ${into.length + 1} of ${rounds}: ${contender.label}`;
    if (process.stderr.isTTY) process.stderr.write(`\r\x1b[K${text}`);
    into.push(await measureRound(contender, { parent, extent, random }));
    if (process.stderr.isTTY) process.stderr.write('\r\x1b[K');
  };
  for (let round = 0; round < rounds; round++) {
    await once(LATTICE, results.ours);
    await once(ETCD_FAST, results.etcdFast);
    await once(ETCD_DEFAULT, results.etcdDefault);
  }
  return results;
}

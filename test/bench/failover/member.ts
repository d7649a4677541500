import { pino } from 'pino';
import { systemRandom } from '../../../core/base/random/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { GroupNode, STEADY_TICK_MS } from '../../../gateway/cluster/consensus/index.ts';
import { GroupMachine } from '../../../gateway/cluster/coordination/drivers/log/index.ts';
import { RaftCoordinator } from '../../../gateway/cluster/coordination/drivers/raft/index.ts';
import { TcpTransport } from '../../../gateway/cluster/transport/index.ts';
import { blockHalfOfTheTime } from './blocked.ts';
import { listenAsEtcd } from './front.ts';
import type { MemberSpec } from './member-spec.ts';

/*
 * A process that runs only one gateway's Raft member, for benchmarks that kill it. Its argument is a MemberSpec as JSON. It logs
 * to stderr.
 */
const { place, members, blocked } = JSON.parse(process.argv[2] ?? '') as MemberSpec;
const { name, folder: directory } = place;
const clock = systemClock;
const random = systemRandom();
const log = pino({ level: process.env['LATTICE_BENCH_LOG'] ?? 'silent', base: { name } }, pino.destination(2));

const transport = new TcpTransport({
  own: { site: 'bench', name },
  siteKey: 'the site key of a benchmark',
  listen: { host: '127.0.0.1', port: place.peerPort },
  clock,
  random,
  log,
});
await transport.start();
const machine = new GroupMachine({ client: `leader-${name}-${random.below(2 ** 32)}` });
const deps = { clock, random, log, transport, machine, duties: machine, diskOf: () => undefined };
const group = new GroupNode({ name, directory, initialMembers: members, steadyTickMs: STEADY_TICK_MS }, deps);
group.on('failed', () => {
  process.exitCode = 1;
});
const coordinator = new RaftCoordinator({ group, machine, clock, random });
await group.start();
await listenAsEtcd(place.clientPort, coordinator, group);
if (blocked !== undefined) {
  const signal = new AbortController().signal;
  await blockHalfOfTheTime(blocked, { clock, random: random.fork(`blocked ${blocked.seed}`), signal });
}

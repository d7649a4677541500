import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../cli/clients/eventually.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { FloatingSite } from '../support/floating-site.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { canCreateNamespaces } from '../support/namespaces.ts';
import { isInstalled } from '../support/peers.ts';
import { FLAG, readOptions } from './program.ts';
import { drive, mqttPublisher } from './replicated/load.ts';
import { NatsCluster } from './replicated/nats.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

const HELP = `npm run bench -- replicated [OPTIONS]

Measures three nodes of \`lattice serve --ack replicated\` on this machine: the readings acknowledged and stored per second, from 48
connections with 32 in flight each, and the time from the death of the floating address's holder to a device's next stored reading.
NATS JetStream with three replicas, which acknowledges before it syncs, gets the same load. The failover needs root and keepalived.
Exit code 1 when a goal is missed.

  --quick       5 s of load instead of 20, and one failover instead of three
  --json        ends in one line of figures
  --help        this text`;

const options = readOptions(HELP, { quick: FLAG });
const SECONDS = { warmUp: options.quick ? 3 : 8, measured: options.quick ? 5 : 20 };
const CONNECTIONS = 48;
const GOAL = { perS: 10_000, failoverMs: 10_000 };
const indexes = [...Array(CONNECTIONS).keys()];

async function throughput(): Promise<OwnFigure[]> {
  const nodes: TestMesh[] = [];
  try {
    for (let index = 0; index < 3; index++) {
      const token = nodes[0] && (await lattice('token', 'create', '--data', nodes[0].dataDir)).stdout.trim();
      const node = Object.assign(await TestMesh.prepare(), { command: 'serve' });
      nodes.push(node);
      await node.up(...(token === undefined ? ['--ack', 'replicated'] : ['--join', token]));
    }
    const { endpoints, dataDir } = nodes[0] as TestMesh;
    // `status` succeeds only once every node has a second copy.
    await eventually(async () => {
      const { code, stdout } = await lattice('status', '--data', dataDir);
      if (code !== 0) throw new Error(stdout);
    });
    const portOf = (index: number): number => (nodes[index % nodes.length] as TestMesh).broker(0).port;
    const stored = async (): Promise<number> =>
      Number((await queryStore(endpoints, 'SELECT count(humidity) FROM reading'))[0]?.values[0]?.[1] ?? 0);
    const publishers = await Promise.all(indexes.map((index) => mqttPublisher(portOf(index), endpoints)));
    const { acknowledgedPerS, sampledPerS, p99Ms } = await drive(publishers, SECONDS, stored);
    return [
      figureOf('Lattice: acknowledged', acknowledgedPerS, '/s', `at least ${GOAL.perS}`, acknowledgedPerS >= GOAL.perS),
      figureOf('Lattice: stored', sampledPerS, '/s'),
      figureOf('Lattice: acknowledgement, p99', p99Ms, 'ms'),
    ];
  } finally {
    await Promise.all(nodes.map((node) => node.destroy()));
  }
}

/** Includes the time to query the store, which makes it an upper bound. */
async function failover(): Promise<number> {
  const site = new FloatingSite();
  try {
    await site.start(3, '--ack', 'replicated');
    site.startClients();
    await eventually(() => site.lattice('status'));
    await sleep(3_000);
    const holder = await site.holder();
    const startMs = Date.now();
    const wiped = site.wipe(holder);
    // The first reading that is acknowledged after the failure may have been in flight, so this waits for the one after it.
    await sleep(200);
    const last = Math.max(...site.events('reading').map(({ number }) => number));
    await eventually(
      async () => {
        const levels = await site.stored(site.machines[0]?.address);
        if (!levels.some((level) => level > last + 1)) throw new Error('No new reading is stored.');
      },
      60_000,
      100,
    );
    const tookMs = Date.now() - startMs;
    await wiped;
    return tookMs;
  } finally {
    await site.destroy();
  }
}

async function nats(): Promise<OwnFigure[]> {
  const cluster = new NatsCluster();
  try {
    await cluster.start();
    const publishers = await Promise.all(indexes.map((index) => cluster.publisher(index)));
    const { acknowledgedPerS, p99Ms } = await drive(publishers, SECONDS);
    return [
      figureOf('NATS: acknowledged, not synced', acknowledgedPerS, '/s'),
      figureOf('NATS: acknowledgement, p99', p99Ms, 'ms'),
      figureOf('NATS: leader frozen to next acknowledgement', Math.round(await cluster.failOver()), 'ms'),
    ];
  } finally {
    await cluster.stop();
  }
}

const figures = await throughput();
if (canCreateNamespaces() && isInstalled('keepalived')) {
  for (let round = 1; round <= (options.quick ? 1 : 3); round++) {
    const ms = await failover();
    figures.push(
      figureOf(
        `Lattice: failure to next stored reading, ${round}`,
        ms,
        'ms',
        `under ${GOAL.failoverMs}`,
        ms < GOAL.failoverMs,
      ),
    );
  }
} else process.stderr.write('Skipped the failover, which needs root and keepalived.\n');
if (isInstalled('nats-server')) figures.push(...(await nats()));
else process.stderr.write('Skipped NATS: nats-server is not installed.\n');
tellFigures('replicated', figures, options.json);

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readFileSync, symlinkSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { SHOW_NAMES } from '../../cli/commands/chaos/show/names.ts';
import { tempFolder } from '../store/servers.ts';
import { eventually } from '../support/eventually.ts';
import { freePort, freePortBase } from '../support/free-port.ts';
import { ENTRY, ROOT, run, TestMesh } from '../support/mesh.ts';
import { describeWithPeers, type Peer, ZOOKEEPER_JAR } from '../support/peers.ts';
import { IS_FULL } from '../support/tier.ts';

const PAGE = readFileSync(join(ROOT, 'docs/concepts.md'), 'utf8');
/** Maps each concept in the page's tables to the last cell of its row, which holds the commands that demonstrate it. */
const ROWS = new Map([...PAGE.matchAll(/^\| \[(.*?)\].* \| (.*) \|$/gm)].map((row) => [row[1]!, row[2]!]));

/** What the commands of each row must print. */
const SHOWN: Record<string, RegExp> = {
  'Kinds of architecture': /node-1.*gateway-3/s,
  'Network protocols': /mesh\/v1\/.*udp/is,
  'Inter-process communication (IPC)': /broker-1.*gateway-1/s,
  'Publish/subscribe': /(mesh\/v1\/.*){5}/s,
  RPC: /pong/,
  'Federation, overlay routing': /cut the link.*delivered 100 of 200.*heal.*200 messages once, in order/s,
  'Peer-to-peer delivery': /at least 2 intact replicas/,
  'Load balancing': /weight/,
  Migration: /is drained.*is accepting clients/s,
  Backpressure: /PUBACK.*stored/s,
  'Clock synchronization': /against its own clock.*(averages|no majority).*(stepped by .*){3}round \d+ measured/s,
  'Logical clocks': /10 seeds/,
  'Failure detection, gossip': /dead +2 +\d+/,
  'Leader election': /kill the leader.*sent PreVote.*sent Vote.*became leader.*3 gateways confirm/s,
  'Consensus, state machine replication': /10 seeds/,
  'Atomic broadcast': /\(zookeeper\) +gateway-\d is the leader/,
  Linearizability: /revision \d+.*has version 1, not 0/s,
  'Mutual exclusion': /^\d+$/m,
  'Two-phase commit (2PC)':
    /2pc\/south +responds: "TRANSACTION_IN_DOUBT".*restart 2pc\/north.*2pc\/south +applied "abort"/s,
  Paxos: /kill the coordinator, paxos.*accepted "abort".*paxos\/south +responds: the pump has no settings/s,
  'Distributed scheduling': /rollup/,
  'Distributed databases': /kill the other store.*store-2 +returns 100 readings: 0 missing/s,
  'Causal and eventual consistency':
    /gateway-3 +has {"mode":"boost","limit":80}.*heal.*gateway-3 +has {"mode":"eco","speed":2,"limit":80}/s,
  'Conflict resolution': /heal.*gateway-1 [^\n]*conflict: home\/gateway-3 wrote mode boost/s,
  Sharding: /gateway-3/,
  Replication: /delete its disk.* 100 points copied/s,
  Buffering: /400 in the disk buffer.*returns 500 readings: 0 missing, 0 twice/s,
  'Delivery semantics': /Balanced/,
  'Distributed aggregation': /home +\d/,
  'Distributed file storage': /at least 2 intact replicas/,
  'Authentication and authorization': /(mesh\/v1|\$readings)\/.*AUTH_FAILED.*PUBLISH_REFUSED/s,
  Encryption: /L +A +T +T +E +N +C.*"brokers"/s,
  'Tamper-evident log': /Verified \d+ entries/,
  Failover: /a new map after \d+ ms.*readings lost +0 /s,
  'Crash recovery': /fault 2 of 2: kill.*Passed/s,
  'Fault injection': /10 seeds/,
  'Distributed tracing': /broker.*gateway.*store/s,
  Benchmarking: /append/,
};
const PEERS: Record<string, Peer[]> = { 'Atomic broadcast': ['java', ZOOKEEPER_JAR], Backpressure: ['mosquitto'] };
/** Table rows of docs/concepts.md whose commands match this are always tested. The rest are tested only in `npm run test:full`. */
const ALWAYS = /--show partition/;

const folder = tempFolder();
const outputs = new Map<string, Promise<string>>();
let demo: Promise<TestMesh> | undefined;
afterAll(async () => {
  await (await demo)?.destroy();
  folder.remove();
});

/** Makes the folder look like a checkout in which `npm start` is running. */
async function startDemo(): Promise<TestMesh> {
  const mesh = await TestMesh.start();
  symlinkSync(mesh.dataDir, join(folder.path, '.lattice'));
  for (const file of ['README.md', 'package-lock.json']) copyFileSync(join(ROOT, file), join(folder.path, file));
  await eventually(() => mesh.cli('device call this-machine ping'));
  return mesh;
}

/** Splits a command into its program and arguments, with the test's own folder in place of /tmp. */
function wordsOf(line: string): [string, string[]] {
  const [program = '', ...args] = [...line.matchAll(/(["'])(.*?)\1|\S+/g)].map(([word, , quoted]) =>
    (quoted ?? word).replace(/^\/tmp/, folder.path),
  );
  return program === 'lattice' ? [process.execPath, [ENTRY, ...args]] : [program, args];
}

/** Leaves a command running until the test ends. Returns a reader of its output. */
function openTerminal(line: string): () => string {
  const child = spawn(...wordsOf(line), { cwd: folder.path });
  const closed = once(child, 'close');
  onTestFinished(async () => {
    child.kill();
    await closed;
  });
  const chunks: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => chunks.push(chunk));
  return () => chunks.join('');
}

async function startZooKeeper(): Promise<number> {
  const port = await freePort();
  openTerminal(/^ {4}(java .*)/m.exec(PAGE)![1]!.replace('2181', `${port}`));
  // ZooKeeper opens its port before it serves clients, and closes their connections until then.
  await eventually(async () => {
    const socket = connect(port, '127.0.0.1');
    socket.write('srvr');
    expect(await text(socket)).toContain('Mode:');
  });
  return port;
}

/** Runs a row's commands as written, but on free ports, and returns their output. */
async function follow(cell: string): Promise<string> {
  let output = '';
  for (let [, line = '', fails] of cell.matchAll(/`(.*?)`( \(fails\))?/g)) {
    if (line.includes(':2181')) line = line.replace(':2181', `:${await startZooKeeper()}`);
    if (/^lattice (up|serve|chaos)/.test(line))
      line = `${line.replace(/ --port-base \d+/, '')} --port-base ${await freePortBase()}`;
    else if (line.startsWith('lattice') && !line.includes('/tmp/')) {
      demo ??= startDemo();
      line = line.replace(':1883', `:${(await demo).broker(0).port}`);
    }
    if (/^lattice (up|serve)/.test(line)) {
      const printed = openTerminal(line);
      await eventually(() => expect(printed()).toMatch(/Console +http/), 120_000);
      continue;
    }
    const cwd = line.startsWith('npm') ? ROOT : folder.path;
    const { code, stdout, stderr } = await run(...wordsOf(line), undefined, {
      cwd,
      env: { ...process.env, npm_config_loglevel: 'silent' },
    });
    // Whether a benchmark meets its goals depends on the machine and its load.
    const isGoalMissed = line.startsWith('npm run bench') && code === 1 && stdout.includes('✗');
    expect(code !== 0 && !isGoalMissed, `${line}\n${stdout}${stderr}`).toBe(fails !== undefined);
    output += stdout + stderr;
  }
  return output;
}

it('has a check for every row, and a row for every timeline', () => {
  expect([...ROWS.keys()]).toEqual(Object.keys(SHOWN));
  for (const name of SHOW_NAMES) expect([...ROWS.values()]).toContain(`\`lattice chaos --show ${name}\``);
});

for (const [concept, cell] of ROWS) {
  describeWithPeers(concept, PEERS[concept] ?? [], () => {
    it.runIf(IS_FULL || ALWAYS.test(cell))('shows itself', async () => {
      if (!outputs.has(cell)) outputs.set(cell, follow(cell));
      expect(await outputs.get(cell)).toMatch(SHOWN[concept]!);
    });
  });
}

import { renameSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { crashCopy } from '../../support/crash-copy.ts';
import { freeze } from '../../support/freeze.ts';
import { TestClock, TestNode } from '../../support/in-process/index.ts';
import { TestMesh } from '../../support/mesh.ts';
import type { Fault } from './history.ts';
import { CLIENTS, Network } from './network.ts';

/** The nodes of a run, and the means to make them fail. */
export interface Site {
  readonly nodes: TestMesh[];
  up(node: number, ...args: string[]): Promise<void>;
  /** Runs the clients' side of the test. */
  run<T>(clients: () => Promise<T>): Promise<T>;
  /** Keeps up the fault until `end` resolves, and resolves once the node runs again. */
  inject(fault: Fault, end: Promise<void>): Promise<void>;
  destroy(): Promise<void>;
}

/** Starts a node without waiting for the rest of its site. In a checkout of 0.6.0, `up` does that. */
const launch = (node: TestMesh & { launch?: TestMesh['up'] }, ...args: string[]): Promise<void> =>
  (node.launch ?? node.up).apply(node, args);

/** Occupies an unused port of each node's block, so that another run does not take the block while its node is down. */
function reservePorts(nodes: TestMesh[]): () => void {
  const servers = nodes.map(({ portBase }) =>
    createServer()
      .on('error', () => {})
      .listen(portBase + 23, '127.0.0.1'),
  );
  return () => {
    for (const server of servers) server.close();
  };
}

/** `lattice serve` in this process, in simulated time. A killed node stops unseen, and starts from a copy of its folder. */
export async function simulatedSite(count: number, latencyMs: number): Promise<Site> {
  const nodes: TestNode[] = [];
  while (nodes.length < count) nodes.push(await TestNode.prepare());
  const releasePorts = reservePorts(nodes);
  const clock = TestClock.install();
  const portBases = nodes.map(({ portBase }) => portBase);
  const network = new Network(portBases, latencyMs);
  await network.start();
  const up: Site['up'] = (node, ...args) => network.on(node, () => launch(nodes[node - 1] as TestNode, ...args));
  return {
    nodes,
    up,
    async run(clients) {
      let isRunning = true;
      const result = network.on(CLIENTS, clients).finally(() => {
        isRunning = false;
      });
      result.catch(() => {});
      while (isRunning) await clock.advance(100);
      return result;
    },
    async inject(fault, end) {
      const node = nodes[fault.node - 1] as TestNode;
      const copy = `${node.dataDir}-killed`;
      const isKilled = fault.kind === 'kill' || fault.kind === 'crash';
      const stops = isKilled || fault.kind === 'restart';
      if (isKilled) crashCopy(node.dataDir, copy);
      network.begin(fault);
      await Promise.all([end, stops && network.on(fault.node, () => node.interrupt())]);
      if (isKilled) {
        rmSync(node.dataDir, { recursive: true });
        renameSync(copy, node.dataDir);
      }
      network.end(fault);
      if (stops) await up(fault.node);
    },
    async destroy() {
      await this.run(() => Promise.all(nodes.map((node) => node.destroy()))).finally(() => {
        releasePorts();
        network.stop();
        clock.uninstall();
      });
    },
  };
}

/** Real `lattice serve` processes, in real time. They share the loopback network, so every silent fault is a SIGSTOP. */
export async function processSite(count: number): Promise<Site> {
  const nodes: TestMesh[] = [];
  while (nodes.length < count) nodes.push(Object.assign(await TestMesh.prepare(), { command: 'serve' }));
  const releasePorts = reservePorts(nodes);
  return {
    nodes,
    up: (node, ...args) => launch(nodes[node - 1] as TestMesh, ...args),
    run: (clients) => clients(),
    async inject(fault, end) {
      const node = nodes[fault.node - 1] as TestMesh;
      if (fault.kind === 'kill' || fault.kind === 'crash' || fault.kind === 'restart') {
        if (fault.kind !== 'restart') process.kill(node.pid, 'SIGKILL');
        await Promise.all([end, node.interrupt()]);
        return launch(node);
      }
      fault.kind = 'pause';
      delete fault.peer;
      await freeze(node.pid);
      await end;
      process.kill(node.pid, 'SIGCONT');
    },
    destroy: async () => void (await Promise.all(nodes.map((node) => node.destroy())).finally(releasePorts)),
  };
}

import { randomBytes } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { stringify } from 'yaml';
import { eventually } from '../../../cli/clients/eventually.ts';
import { BROKER_SEMI_SPACE_MIB, Supervised } from '../../../cli/commands/up/supervised.ts';
import { hashPassword } from '../../../core/auth/index.ts';
import { ENTRY } from '../../support/entry.ts';
import { endWithParent } from '../processes.ts';
import { BROKER_CORE, pin } from './pin.ts';
import { ACCOUNT, type Route, type Running, runningOf, type Side, type Started } from './side.ts';

/** Kill the broker at once: its data folder is deleted afterwards, so it needs no graceful stop. */
const STOP_TIMEOUT_MS = 0;
const SITE_KEY = randomBytes(16).toString('hex');

interface Linkable extends Started {
  linkPort: number;
}

/** Our broker as `lattice up` runs it, with its defaults: durable before PUBACK. */
export const latticeSide: Side = {
  name: 'Lattice',
  single: async (folder, pemFile) => {
    const broker = await start(folder, 'a', {}, pemFile);
    return runningOf(broker, broker);
  },
  link: async (folder, route) => {
    // Broker b dials a dummy port, so the only link is the one that broker a opens through `route`.
    const peers = [{ id: 'a', host: '127.0.0.1', port: 1 }];
    const second = await start(folder, 'b', { listen: { port: 0 }, peers });
    const port = await route(second.linkPort);
    const first = await start(folder, 'a', { peers: [{ id: 'b', host: '127.0.0.1', port }] });
    return runningOf(first, second);
  },
};

/** A broker linked to a peer with no subscriptions, to measure the link's overhead. All clients use the first broker. */
export async function latticeWithIdlePeer(folder: string): Promise<Running> {
  const direct: Route = async (port) => port;
  const { publishPort, subscribePort, pids, stop } = await latticeSide.link(folder, direct);
  await untilLinked(publishPort, subscribePort);
  return { publishPort, subscribePort: publishPort, pids: pids.slice(0, 1), stop };
}

/** Resolves once a probe message has crossed the link and its subscriber has left. */
async function untilLinked(fromPort: number, toPort: number): Promise<void> {
  const topic = 'mesh/v1/bench/probe/state';
  const from = await connectAsync(`mqtt://127.0.0.1:${fromPort}`, { ...ACCOUNT });
  const to = await connectAsync(`mqtt://127.0.0.1:${toPort}`, { ...ACCOUNT });
  let hasArrived = false;
  to.on('message', () => {
    hasArrived = true;
  });
  try {
    await to.subscribeAsync(topic);
    await eventually(async () => {
      await from.publishAsync(topic, '');
      if (!hasArrived) throw new Error('No message crosses the link.');
    });
  } finally {
    await Promise.all([from.endAsync(), to.endAsync()]);
  }
}

let passwordHash: Promise<string> | undefined;

async function start(folder: string, id: string, links: Record<string, unknown>, pemFile?: string): Promise<Linkable> {
  passwordHash ??= hashPassword(ACCOUNT.password);
  const accounts = [{ username: ACCOUNT.username, passwordHash: await passwordHash, role: 'operator' }];
  const dataDir = join(folder, id);
  await mkdir(dataDir, { recursive: true });
  const tls = pemFile && { certFile: pemFile, keyFile: pemFile };
  const config = { id, site: 'bench', dataDir, listen: { port: 0 }, siteKey: SITE_KEY, accounts, links, tls };
  const file = join(folder, `${id}.yaml`);
  await writeFile(file, stringify(config), { mode: 0o600 });
  const supervised = new Supervised({
    name: `broker ${id}`,
    args: ['broker', '--config', file],
    entry: ENTRY,
    logPath: join(folder, `${id}.log`),
    semiSpaceMib: BROKER_SEMI_SPACE_MIB,
    env: { LATTICE_LOG_LEVEL: 'warn' },
  });
  const ready = supervised.start();
  const pid = supervised.pid as number;
  const forget = endWithParent(pid);
  const detail = await ready;
  pin(pid, BROKER_CORE);
  return {
    port: detail['port'] as number,
    linkPort: detail['linkPort'] as number,
    pid,
    stop: async () => {
      await supervised.stop(STOP_TIMEOUT_MS);
      forget();
    },
  };
}

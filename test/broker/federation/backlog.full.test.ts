import { once } from 'node:events';
import { readdir, readFile, stat } from 'node:fs/promises';
import net from 'node:net';
import { join } from 'node:path';
import { generate } from 'mqtt-packet';
import { describe, expect, it } from 'vitest';
import { brokerHealthSchema, linkGapSchema, meshTopic } from '../../../core/protocol/index.ts';
import { eventually } from '../../support/eventually.ts';
import { freeze } from '../../support/freeze.ts';
import { ROOT } from '../../support/mesh.ts';
import { cleanup, connect, OPERATOR, SITE } from '../support/harness.ts';
import { type BrokerProcess, startProcess } from '../support/process.ts';
import { RawClient } from '../support/raw-client.ts';
import { newFolder } from '../support/store.ts';

const MESSAGES = 300_000;
/** Messages published before waiting for their PUBACKs. */
const BLOCK = 1_000;
const PAYLOAD_BYTES = 512;
/** After this many messages the heap has reached its steady size. */
const WARM_UP = 100_000;
/** Holding the other 200,000 messages would take 98 MiB in payloads alone. V8's young generation takes 32 MiB. */
const GROWTH_BYTES_MAX = 64 * 1024 * 1024;
const TOPIC = meshTopic(SITE, 'd1', 'state');
const PUBACK_BYTES = 4;
const MIB = 1024 * 1024;
/**
 * The entry point for the broker whose memory is measured. It keeps the production heap settings, whereas the tests' usual entry point gets
 * a larger heap from short-lived.cjs.
 */
const LAUNCHER = join(ROOT, 'bin/lattice.js');

interface Pair {
  a: BrokerProcess;
  b: BrokerProcess;
  restartA(): Promise<BrokerProcess>;
  dataDirOfA: string;
}

/** Starts two linked broker processes. Broker a dials broker b. */
async function startPair(journal: Record<string, number> = {}): Promise<Pair> {
  const [folderOfA, folderOfB] = [await newFolder(), await newFolder()];
  const host = '127.0.0.1';
  // No broker dials broker a, so b is given a dummy port for it.
  const b = await startProcess(folderOfB, {
    id: 'b',
    links: { listen: { port: 0 }, peers: [{ id: 'a', host, port: 1 }] },
  });
  const links = { peers: [{ id: 'b', host, port: b.detail['linkPort'] }] };
  const restartA = (): Promise<BrokerProcess> => startProcess(folderOfA, { id: 'a', links, journal }, LAUNCHER);
  return { a: await restartA(), b, restartA, dataDirOfA: join(folderOfA, 'data') };
}

async function rssBytes({ child }: BrokerProcess): Promise<number> {
  const status = await readFile(`/proc/${child.pid}/status`, 'utf8');
  return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1]) * 1024;
}

async function folderBytes(folder: string): Promise<number> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
  // A segment may be deleted between readdir and stat.
  const sizes = await Promise.all(
    files.map((file) =>
      stat(file).then(
        ({ size }) => size,
        () => 0,
      ),
    ),
  );
  return sizes.reduce((sum, size) => sum + size, 0);
}

/** Publishes 0, 1, 2 and so on as QoS 1; resolves when all are acknowledged. */
async function publishNumbers(port: number, onBlock: (published: number) => Promise<void>): Promise<void> {
  const socket = net.connect(port, '127.0.0.1');
  cleanup(() => socket.destroy());
  socket.on('error', () => {});
  const { username, password } = OPERATOR;
  const account = { username, password: Buffer.from(password), protocolId: 'MQTT', clean: true } as const;
  socket.write(generate({ cmd: 'connect', clientId: 'publisher', keepalive: 0, ...account }));
  await once(socket, 'data');
  let acknowledgedBytes = 0;
  let onAcknowledged = (): void => {};
  socket.on('data', (chunk: Buffer) => {
    acknowledgedBytes += chunk.length;
    if (acknowledgedBytes === BLOCK * PUBACK_BYTES) onAcknowledged();
  });
  const gone = once(socket, 'close').then(() => Promise.reject(new Error('the broker has closed the connection')));
  gone.catch(() => {});
  const blank = { cmd: 'publish', topic: TOPIC, payload: ' '.repeat(PAYLOAD_BYTES), qos: 1 } as const;
  const packets = Array.from({ length: BLOCK }, (_, index) =>
    generate({ ...blank, messageId: index + 1, dup: false, retain: false }),
  );
  for (let first = 0; first < MESSAGES; first += BLOCK) {
    for (const [index, packet] of packets.entries()) packet.write(`${first + index}`, packet.length - PAYLOAD_BYTES);
    const acknowledged = new Promise<void>((resolve) => {
      onAcknowledged = resolve;
    });
    acknowledgedBytes = 0;
    socket.write(Buffer.concat(packets));
    await Promise.race([acknowledged, gone]);
    await onBlock(first + BLOCK);
  }
}

/** Freezes b, publishes at a, then resumes b. Returns a's memory growth and peak disk use. */
async function pileUp({ a, b, dataDirOfA }: Pair): Promise<{ growthBytes: number; diskBytesMax: number }> {
  const rss: number[] = [];
  let diskBytesMax = 0;
  await freeze(b.child.pid!);
  try {
    await publishNumbers(a.port, async (published) => {
      if (published % 10_000 !== 0) return;
      if (published >= WARM_UP) rss.push(await rssBytes(a));
      diskBytesMax = Math.max(diskBytesMax, await folderBytes(dataDirOfA));
    });
  } finally {
    b.child.kill('SIGCONT');
  }
  const growthBytes = Math.max(...rss) - (rss[0] as number);
  const [rssMiB, growthMiB, diskMiB] = [Math.max(...rss), growthBytes, diskBytesMax].map((n) => Math.round(n / MIB));
  console.log(
    `${MESSAGES} messages piled up: resident ${rssMiB} MiB, ${growthMiB} MiB more than at ${WARM_UP}; disk ${diskMiB} MiB`,
  );
  return { growthBytes, diskBytesMax };
}

function numbersOf({ delivered }: RawClient): number[] {
  return delivered.filter(({ topic }) => topic === TOPIC).map(({ payload }) => Number(payload));
}

describe(`${MESSAGES} messages behind a broker that stands still`, () => {
  it('keep memory flat, and all arrive in order, though the sender is killed mid-transfer', async () => {
    const pair = await startPair();
    const subscriber = await RawClient.open(pair.b.port, 'subscriber');
    await subscriber.subscribe(TOPIC, 1);
    const { growthBytes } = await pileUp(pair);
    expect(growthBytes).toBeLessThan(GROWTH_BYTES_MAX);
    await eventually(() => expect(subscriber.delivered.length).toBeGreaterThan(MESSAGES / 10), undefined, 5);
    await pair.a.end('SIGKILL');
    expect(subscriber.delivered.length).toBeLessThan(MESSAGES);
    await pair.restartA();
    await eventually(() => expect(Number(subscriber.delivered.at(-1)?.payload)).toBe(MESSAGES - 1));
    // The restarted sender resends messages whose acknowledgements it has forgotten.
    const arrivals = [...new Set(numbersOf(subscriber))];
    expect(arrivals.length).toBe(MESSAGES);
    expect(arrivals.every((number, index) => number === index)).toBe(true);
  });

  it('stay within the disk limit; drops are counted, and the rest arrives once, in order', async () => {
    const bytesMax = 24 * MIB;
    const pair = await startPair({ bytesMax });
    const subscriber = await RawClient.open(pair.b.port, 'subscriber');
    await subscriber.subscribe(TOPIC, 1);
    const gaps = await connect(pair.a.port);
    await gaps.mqtt.subscribeAsync(meshTopic(SITE, 'a', 'linkgap'), { qos: 1 });
    const { growthBytes, diskBytesMax } = await pileUp(pair);
    expect(growthBytes).toBeLessThan(GROWTH_BYTES_MAX);
    // The 25% margin covers the checkpoint file, and the brief time in which the next checkpoint exists beside it.
    expect(diskBytesMax).toBeLessThan(1.25 * bytesMax);
    await eventually(() => expect(Number(subscriber.delivered.at(-1)?.payload)).toBe(MESSAGES - 1));
    const numbers = numbersOf(subscriber);
    expect(numbers.length).toBeLessThan(MESSAGES);
    expect(numbers.every((number, index) => index === 0 || number > (numbers[index - 1] as number))).toBe(true);
    const watcher = await connect(pair.a.port);
    await watcher.mqtt.subscribeAsync(meshTopic(SITE, 'a', 'health'));
    await eventually(() => {
      const health = brokerHealthSchema.parse(JSON.parse(watcher.payloads().at(-1) as string));
      const counts = [...health.links, ...health.streams].map(({ droppedBy }) => droppedBy['journal-bound'] ?? 0);
      expect(counts.reduce((sum, count) => sum + count, 0)).toBeGreaterThan(0);
    });
    await eventually(() => {
      const told = gaps.payloads().map((text) => linkGapSchema.parse(JSON.parse(text)));
      const lost = told.filter(({ to, cause }) => to === 'b' && cause === 'journal-bound');
      expect(lost.reduce((sum, { count }) => sum + count, 0)).toBeGreaterThan(0);
    });
  });
});

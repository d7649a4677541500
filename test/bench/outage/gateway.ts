import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import pino from 'pino';
import { systemRandom } from '../../../core/base/random/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { openLog } from '../../../core/base/wal/index.ts';
import { gatewayConfigSchema } from '../../../gateway/config.ts';
import { createStore } from '../../../gateway/outputs/index.ts';
import { encodeRecord, logOptionsOf } from '../../../gateway/pipeline/buffer/index.ts';
import { recover } from '../../../gateway/pipeline/checkpoint/index.ts';
import { DeadLetterStore } from '../../../gateway/pipeline/dead-letters/index.ts';
import { FeedClient } from '../../../gateway/pipeline/feed/index.ts';
import { Readings } from '../../../gateway/wiring/index.ts';

/* The part of a gateway that replicates a full buffer to the store. It runs in its own process to measure its memory. */

/** The `fill` process writes the outage's readings to the buffer, and the `copy` process replicates them to the store. */
export type Phase = 'fill' | 'copy';

export interface GatewaySetUp {
  phase: Phase;
  directory: string;
  url: string;
  siteKey: string;
  username: string;
  password: string;
  backlog: number;
  livePerSecond: number;
  liveMsMax: number;
}

export interface GatewayReport {
  /** Time from the store's first response until the backlog is stored. */
  drainMs: number;
  /** Buffer-to-store latencies of the readings that arrived during the drain. */
  liveLatenciesMs: number[];
  residentBytesMax: number;
  appended: number;
  stored: number;
}

const DEVICES = 1_000;
const STEP_MS = 20;
const setUp = JSON.parse(process.argv[2] as string) as GatewaySetUp;
const startMs = Date.now() - setUp.backlog;

mkdirSync(setUp.directory, { recursive: true });
const config = gatewayConfigSchema.parse({
  id: 'gateway-1',
  site: 'bench',
  dataDir: setUp.directory,
  http: { port: 0 },
  members: ['gateway-1'],
  broker: { url: 'mqtt://127.0.0.1:1' },
  siteKey: setUp.siteKey,
  store: { url: setUp.url, username: setUp.username, password: setUp.password },
  buffer: { bytesMax: 4 * 1024 ** 3 },
});
const buffer = await openLog(
  { directory: join(setUp.directory, 'buffer'), ...logOptionsOf(config.buffer) },
  { clock: systemClock },
);
let appendTo: Pick<typeof buffer, 'append'> = buffer;
let appended = buffer.nextPosition;
if (setUp.phase === 'fill') {
  while (appended < setUp.backlog) {
    await Promise.all(Array.from({ length: Math.min(20_000, setUp.backlog - appended) }, () => append()));
  }
  await buffer.close();
  process.exit();
}
const store = createStore(config.store, { clock: systemClock });
const deps = { clock: systemClock, random: systemRandom(), log: pino({ level: 'silent' }) };
const readings = new Readings({
  config,
  deps,
  buffer,
  stores: [store],
  meshClock: systemClock,
  recovered: await recover(join(setUp.directory, 'progress.json'), buffer, deps.log),
  letters: await DeadLetterStore.open({ directory: join(setUp.directory, 'dead-letters'), clock: systemClock }),
  publish: async () => {},
  feedClient: new FeedClient(systemClock, async () => {}),
  owns: () => true,
  beforeCommit: () => {},
  devices: {
    noteAvailability: () => {},
    remove: () => {},
    noteMeta: () => {},
    gatherer: undefined,
  },
});
appendTo = readings.buffer;
readings.start();
process.send?.('ready');
await eventuallyAnswers();
process.send?.(await drain(), () => process.exit());

async function drain(): Promise<GatewayReport> {
  const fromMs = performance.now();
  const { replicator } = readings;
  const liveLatenciesMs: number[] = [];
  let waiting: { position: number; sinceMs: number }[] = [];
  let residentBytesMax = 0;
  let drainMs = Number.POSITIVE_INFINITY;
  while (performance.now() - fromMs < setUp.liveMsMax && drainMs === Number.POSITIVE_INFINITY) {
    const sinceMs = performance.now();
    const dueCount = Math.round(((sinceMs - fromMs) / 1_000) * setUp.livePerSecond) - (appended - setUp.backlog);
    if (dueCount > 0) waiting.push({ position: appended + dueCount - 1, sinceMs });
    for (let n = 0; n < dueCount; n++) void append();
    await delay(systemClock, STEP_MS);
    const { settled } = replicator.progress();
    const isSettled = (position: number): boolean =>
      position < settled.floor || settled.ranges.some(([from, to]) => from <= position && position <= to);
    // Check every reading, since they can be stored out of order.
    waiting = waiting.filter(({ position, sinceMs }) => {
      if (isSettled(position)) liveLatenciesMs.push(performance.now() - sinceMs);
      return !isSettled(position);
    });
    residentBytesMax = Math.max(residentBytesMax, process.memoryUsage.rss());
    if (replicator.position >= setUp.backlog) drainMs = performance.now() - fromMs;
  }
  // For readings that are not stored yet, use their current age as the latency.
  for (const { sinceMs } of waiting) liveLatenciesMs.push(performance.now() - sinceMs);
  await buffer.waitBeyond(appended - 1);
  for (let tries = 0; tries < 500 && replicator.position < appended; tries++) await delay(systemClock, STEP_MS);
  const [series] = await store.query('SELECT count("seq") FROM "reading"');
  return { drainMs, liveLatenciesMs, residentBytesMax, appended, stored: Number(series?.values[0]?.[1] ?? 0) };
}

async function eventuallyAnswers(): Promise<void> {
  for (;;) {
    const isUp = await store.ping().then(
      () => true,
      () => false,
    );
    if (isUp) return;
    await delay(systemClock, STEP_MS);
  }
}

function append(): Promise<number> {
  const nth = appended++;
  const device = `device-${nth % DEVICES}`;
  const seq = Math.floor(nth / DEVICES) + 1;
  const metrics = { temperature: 20 + Math.round(Math.sin(nth / 5_000) * 500) / 100, humidity: 40 + (nth % 300) / 10 };
  const of = { site: 'bench', device, boot: 'b', seq, tsMs: startMs + nth, timeQuality: 'sync' as const };
  return appendTo.append(encodeRecord({ type: 'reading', reading: { ...of, tieBreak: undefined, metrics } }));
}

import { pino } from 'pino';
import { onTestFinished } from 'vitest';
import { ClockEras } from '../../../../broker/clock-eras/index.ts';
import { loginPassword } from '../../../../core/auth/index.ts';
import { type Clock, StepLog, systemClock } from '../../../../core/base/time/index.ts';
import type { ClockEra } from '../../../../core/protocol/index.ts';
import { createStore, storeTargetSchema, type TimeSeriesStore } from '../../../../gateway/outputs/index.ts';
import { startStore, storeConfigSchema } from '../../../../store/index.ts';
import { scratchFolder } from '../../../core/base/wal/support.ts';
import { type GatewayOptions, startPipeline, TestOrigin } from '../feed/support.ts';

/** The true time at which each test begins. */
export const NOW_MS = 1_800_000_000_000;
const SITE_KEY = 'k'.repeat(16);
const SPEED_UP = 25;

/** An embedded store, and its configuration as an output. */
export async function embeddedStore() {
  const config = storeConfigSchema.parse({
    site: 'home',
    dataDir: await scratchFolder(),
    listen: { port: 0 },
    siteKey: SITE_KEY,
  });
  const service = await startStore(config, { clock: systemClock, log: pino({ level: 'silent' }) });
  const target = { url: service.detail['url'], username: 'g1', password: loginPassword(SITE_KEY, 'gateway', 'g1') };
  const client = createStore(storeTargetSchema.parse(target), { clock: systemClock });
  onTestFinished(() => client.close().then(() => service.stop()));
  await client.ensureDatabase();
  /** Each reading as `id@seconds after NOW_MS`, in order of time. */
  const readings = async (): Promise<string[]> => {
    const [series] = await client.query('SELECT id FROM reading');
    return (series?.values ?? []).map(([atMs, id]) => `${id}@${(Number(atMs) - NOW_MS) / 1_000}`);
  };
  return { target, client, readings };
}

export interface Output {
  target: object;
  client: TimeSeriesStore;
}

/** A broker's feed and gateway pipelines on a clock that is `wrongByMs` ahead. Only the test advances wall time. */
export function wrongSite(wrongByMs: number, outputs: readonly Output[]) {
  const origin = new TestOrigin();
  const disk: { eras: readonly ClockEra[] } = { eras: [] };
  let wallMs = NOW_MS + wrongByMs;
  const clock: Clock = {
    wallMs: () => wallMs,
    monotonicMs: () => systemClock.monotonicMs() * SPEED_UP,
    setTimer: (delayMs, callback) => systemClock.setTimer(delayMs / SPEED_UP, callback),
  };
  const trust = new StepLog(clock.monotonicMs, () => undefined);
  let runs = 0;
  const restartBroker = async (): Promise<void> => {
    await origin.eras?.stop();
    origin.eras = new ClockEras({
      run: `run-${++runs}`,
      clock,
      trust,
      uptimeMs: 30_000,
      nextPosition: () => 0,
      lastNtpSyncMs: async () => undefined,
      file: { read: () => [...disk.eras], write: async (eras) => void Object.assign(disk, { eras }) },
    });
  };
  onTestFinished(() => origin.eras?.stop());
  const [first, ...copies] = outputs.map(({ target }) => target);
  const stores = outputs.map(({ client }) => client);
  return {
    origin,
    restartBroker,
    now: () => wallMs,
    advance(byMs = 1_000): void {
      wallMs += byMs;
    },
    /** Advances one second before each message. A function payload gets the receive time. */
    publish(...payloads: (object | ((receivedMs: number) => object))[]): void {
      for (const payload of payloads) {
        wallMs += 1_000;
        origin.publish([typeof payload === 'function' ? payload(wallMs) : payload], { receivedMs: wallMs });
      }
    },
    step(byMs: number): void {
      wallMs += byMs;
      trust.record({ byMs, toMs: wallMs, cause: 'correction' });
    },
    async start(options: GatewayOptions = {}) {
      if (origin.eras === undefined) await restartBroker();
      return startPipeline(origin, stores, { ...options, meshClock: clock, config: { store: first, copies } });
    },
  };
}

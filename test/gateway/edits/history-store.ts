import { pino } from 'pino';
import { onTestFinished } from 'vitest';
import { systemClock as clock } from '../../../core/base/time/index.ts';
import { storeTargetSchema } from '../../../core/clients/store-client/index.ts';
import { ALL_TIME } from '../../../core/history/index.ts';
import type { Point } from '../../../core/protocol/index.ts';
import type { Edit } from '../../../gateway/edits/index.ts';
import { EditedStore } from '../../../gateway/edits/stores.ts';
import { startStore } from '../../../store/index.ts';
import { PASSWORD, storeConfig, tempFolder, USERNAME } from '../../store/servers.ts';

export const HOUR_MS = 3_600_000;
export const START_MS = Date.UTC(2026, 0, 5);

export const point = (device: string, afterMs: number, fields: Point['fields'], tags = {}): Point => ({
  measurement: 'reading',
  tags: { device, site: 'test', ...tags },
  fields,
  timeNs: BigInt(START_MS + afterMs) * 1_000_000n,
});

/**
 * Starts an embedded store with retention policies for rollups. The result's `apply` edits the stored history as the leading gateway would.
 */
export async function historyStore() {
  const folder = tempFolder();
  async function open() {
    const service = await startStore(await storeConfig(folder.path), { clock, log: pino({ level: 'silent' }) });
    const target = storeTargetSchema.parse({ url: service.detail.url, username: USERNAME, password: PASSWORD });
    const edited = new EditedStore(target, { clock });
    return { edited, url: target.url, stop: () => edited.close().then(() => service.stop()) };
  }
  let running = await open();
  onTestFinished(() => running.stop().then(folder.remove));
  const work = { site: 'test', signal: new AbortController().signal, onProgress() {}, limitMsOf: () => ALL_TIME.toMs };
  const store = {
    get client() {
      return running.edited.client;
    },
    get url() {
      return running.url;
    },
    apply: (edit: Partial<Edit>) => running.edited.apply(edit as Edit, work),
    rollUp: () =>
      store.client.rollUp(() => ({
        database: 'lattice',
        nowMs: START_MS + 1e10,
        isTimeDoubtful: false,
        isExpiringOnly: false,
      })),
    /** A stop flushes nothing, so the store recovers from its log as after a kill. */
    async restart() {
      await running.stop();
      running = await open();
    },
  };
  for (const level of ['1m', '1h'])
    await store.client.query(`CREATE RETENTION POLICY "${level}" ON lattice DURATION INF REPLICATION 1`);
  return store;
}

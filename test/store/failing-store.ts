import { pino } from 'pino';
import { ownLogin } from '../../core/auth/index.ts';
import { bucketStart, systemClock } from '../../core/base/time/index.ts';
import type { EraseRequest } from '../../core/history/index.ts';
import { previewDeletion } from '../../gateway/edits/preview.ts';
import { type RepairSide, repairSide, storeTargetSchema } from '../../gateway/outputs/index.ts';
import { type StoreService, startStore } from '../../store/index.ts';
import type { Reading } from './sealed-months.ts';
import { ask, PASSWORD, SITE_KEY, storeConfig, USERNAME } from './servers.ts';

/** A store in this process whose folder a test damages, with the requests that a gateway and an operator make. */
export class FailingStore {
  readonly dataDir: string;
  side!: RepairSide;
  #service: StoreService | undefined;

  constructor(dataDir: string) {
    this.dataDir = dataDir;
  }

  get url(): string {
    return this.#service?.detail.url ?? '';
  }

  async restart(meanwhile?: () => unknown): Promise<this> {
    await this.stop();
    await meanwhile?.();
    const deps = { clock: systemClock, log: pino({ level: 'silent' }) };
    this.#service = await startStore(await storeConfig(this.dataDir), deps);
    const login = ownLogin({ siteKey: SITE_KEY }, 'gateway', 'gateway-1');
    this.side = repairSide(
      storeTargetSchema.parse({ url: this.url, timeoutMs: 600_000, ...login }),
      deps,
    ) as RepairSide;
    return this;
  }

  async stop(): Promise<void> {
    await this.side?.close();
    await this.#service?.stop();
  }

  async send(method: string, path: string, body?: object): Promise<Response> {
    const url = `${this.url}/store/${path}${path.includes('?') ? '&' : '?'}u=${USERNAME}&p=${PASSWORD}`;
    const response = await fetch(url, { method, body: body && JSON.stringify(body) });
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return response;
  }

  async post(path: string, body?: object) {
    return (await this.send('POST', path, body)).json();
  }

  async problems(): Promise<string[]> {
    return (await (await this.send('GET', 'damage')).json()).problems;
  }

  async rollUp(): Promise<void> {
    const request = { database: 'lattice', nowMs: Date.now(), isTimeDoubtful: false, isExpiringOnly: false };
    const { busy, error } = await this.post('rollups', request);
    if (error) throw new Error(error);
    if (busy) await this.rollUp();
  }

  async select(q: string): Promise<{ rows: number[][]; warns: boolean }> {
    const [result] = JSON.parse((await ask(this.url, { db: 'lattice', epoch: 'ms', q })).text).results;
    if (result.error) throw new Error(result.error);
    return { rows: result.series?.[0].values ?? [], warns: result.messages !== undefined };
  }

  /** The count, sum, minimum and maximum in each window, asked of the readings or of one level of rollups. */
  chart(windowMs: number, level?: '1m' | '1h') {
    const calls = ['count', 'sum', 'min', 'max'].map((part) =>
      level ? `${part === 'count' ? 'sum' : part}(temperature_${part})` : `${part}(temperature)`,
    );
    const windows = `WHERE time > now() - 200d GROUP BY time(${windowMs}ms) fill(none)`;
    return this.select(`SELECT ${calls} FROM "${level ?? 'autogen'}".reading ${windows}`);
  }

  /** Deletes as `lattice data delete` does, and resolves with the number of values in its preview. */
  async delete(devices: string[], which: Pick<EraseRequest, 'value' | 'fromMs' | 'toMs'>): Promise<number> {
    const deletion = { ...which, atMs: Date.now(), metrics: ['temperature'] };
    const { matches } = await previewDeletion(this.side, 'test', { ...deletion, devices, kind: 'delete', summary: '' });
    for (const device of devices) {
      let startMs: number | undefined;
      do
        startMs = (await this.post('erase', { ...deletion, database: 'lattice', site: 'test', device, startMs }))
          .nextMs;
      while (startMs !== undefined);
    }
    return matches[0]?.count ?? 0;
  }
}

/** The rows that `chart` must return for these readings. */
export function chartOf(readings: Iterable<Reading>, windowMs: number): number[][] {
  const windows = [...Map.groupBy(readings, ([, atMs]) => bucketStart(atMs, windowMs))].sort(([a], [b]) => a - b);
  return windows.map(([startMs, some]) => {
    const values = some.map(([, , value]) => value);
    return [startMs, values.length, values.reduce((a, b) => a + b), Math.min(...values), Math.max(...values)];
  });
}

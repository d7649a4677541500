import type { Logger } from 'pino';
import { codeOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, delay, repeat, type Timer } from '../../../core/base/time/index.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';
import { isLight, type LoadReport, type ShardReport } from './core/index.ts';
import { reportKey } from './keys.ts';

export interface ReporterOptions {
  gateway: string;
  group: Pick<Coordinator, 'put'>;
  load: () => LoadReport;
  clock: Clock;
  random: Random;
  log: Logger;
  /** The load report interval. Default 15,000. */
  loadMs?: number;
}

const LOAD_MS = 15_000;
/** While the load stays light, only one load report in this many is sent, since committing each costs a disk sync on every gateway. */
const LIGHT_EVERY = 20;
const RETRY_MS = 250;
const PUT_TIMEOUT_MS = 2_000;

/** Reports readiness to the leader at once, and load periodically. Retries until the latest report is committed. */
export class Reporter {
  readonly #options: ReporterOptions;
  readonly #stopped = new AbortController();
  #timer: Timer | undefined;
  #wanted: Pick<ShardReport, 'epoch' | 'ready'> = { epoch: 0, ready: [] };
  #load: LoadReport | undefined;
  #isDue = false;
  #sending: Promise<void> | undefined;

  constructor(options: ReporterOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock, loadMs = LOAD_MS, load } = this.#options;
    let lightReports = 0;
    this.#timer ??= repeat(clock, loadMs, () => {
      this.#load = load();
      lightReports = isLight(this.#load) && this.#wanted.ready.length === 0 ? lightReports + 1 : 0;
      if (lightReports === 0 || lightReports % LIGHT_EVERY === 1) this.#send();
    });
  }

  /** Reports as ready the subscribed shards for which the shard map of this epoch names this gateway as the next owner. */
  ready(epoch: number, shards: readonly number[]): void {
    const isNews = shards.length > 0 && JSON.stringify([epoch, shards]) !== JSON.stringify(Object.values(this.#wanted));
    this.#wanted = { epoch, ready: [...shards] };
    if (isNews) this.#send();
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#timer?.cancel();
    await this.#sending;
  }

  #send(): void {
    this.#isDue = true;
    this.#sending ??= this.#sendAll().finally(() => {
      this.#sending = undefined;
    });
  }

  async #sendAll(): Promise<void> {
    const { gateway, group, clock, random, log } = this.#options;
    const { signal } = this.#stopped;
    while (this.#isDue && !signal.aborted) {
      this.#isDue = false;
      const report: ShardReport = { ...this.#wanted, ...(this.#load && { load: this.#load }) };
      try {
        await group.put(reportKey(gateway), JSON.stringify(report), { signal, timeoutMs: PUT_TIMEOUT_MS });
      } catch (error) {
        if (signal.aborted) return;
        log.debug({ code: codeOf(error) }, 'failed to publish the report of this gateway');
        this.#isDue = true;
        await delay(clock, RETRY_MS * (0.5 + random.next()), signal);
      }
    }
  }
}

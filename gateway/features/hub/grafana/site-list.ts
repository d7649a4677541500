import { hash } from 'node:crypto';
import { type Clock, DAY_MS } from '../../../../core/base/time/index.ts';
import { type SensorListOptions, sensorPoints } from '../../sensor-list/index.ts';
import { Budget } from './budget.ts';
import { siteSensors } from './site-sensors.ts';
import type { DescribedSite, SiteTask } from './task.ts';

/** An unchanged list is rewritten this often, so that the store's retention does not delete it. */
const REWRITE_MS = DAY_MS / 2;
/** Limits on sensor list rows, as multiples of the site's `seriesMax`. On VictoriaMetrics, each changed row creates new series. */
const ROWS_MAX = { writtenPerDay: 8, changedPerMonth: 2 };

/** Writes the list of one connected site's sensors to one of the hub's databases, where Grafana dashboards read it. */
export class SiteList implements SiteTask {
  readonly #site: string;
  readonly #output: SensorListOptions['outputs'][number];
  readonly #clock: Clock;
  readonly #written: Budget;
  readonly #changed: Budget;
  #last = { revision: '', atMs: Number.NEGATIVE_INFINITY, rows: [] as number[] };

  constructor(site: string, output: SensorListOptions['outputs'][number], clock: Clock) {
    [this.#site, this.#output, this.#clock] = [site, output, clock];
    this.#written = new Budget(clock, DAY_MS);
    this.#changed = new Budget(clock, 30 * DAY_MS);
  }

  /** Writes the list if it has changed or is due for a rewrite. Rejects if the store fails, or while the site is over a ROWS_MAX limit. */
  async update(site: DescribedSite, signal: AbortSignal): Promise<void> {
    const [{ revision, descriptions }, { seriesMax }] = [site, site.quota];
    const [last, atMs, { store, descriptor }] = [this.#last, this.#clock.wallMs(), this.#output];
    const isRecent = atMs >= last.atMs && atMs < last.atMs + REWRITE_MS;
    if (isRecent && revision === last.revision) return;
    // Writes at most one version of the list a second, since versions are distinguished by their time in seconds.
    if (Math.floor(atMs / 1_000) === Math.floor(last.atMs / 1_000)) return;
    const sensors = siteSensors(this.#site, descriptions()).slice(0, seriesMax);
    const tariff = descriptor.isEmbedded && sensors.length > 0 ? site.tariff?.() : undefined;
    const prices = tariff?.prices.map((price) => [price, tariff.timeZone]) ?? [];
    const rows = [...sensors, ...prices].map((row) => hash('sha1', JSON.stringify(row), 'buffer').readUIntBE(0, 6));
    const known = new Set(last.rows);
    const changed = rows.filter((row) => !known.has(row)).length;
    if (changed === 0 && rows.length === last.rows.length && (isRecent || rows.length === 0)) {
      last.revision = revision;
      return;
    }
    if (this.#written.isSpent || (changed > 0 && this.#changed.isSpent))
      throw new Error('Its labels change more often than its quota allows.');
    const points = sensorPoints(this.#site, sensors, Math.floor(atMs / 1_000), descriptor, tariff);
    const [rejected] = (await store.write(points, signal)).rejected;
    this.#written.charge((points.length + prices.length) / (ROWS_MAX.writtenPerDay * seriesMax));
    if (descriptor.language === 'metricsql') this.#changed.charge(changed / (ROWS_MAX.changedPerMonth * seriesMax));
    this.#last = { revision, atMs, rows };
    if (rejected) throw new Error(rejected.reason);
  }
}

import { messageOf } from '../../../core/base/errors/index.ts';
import {
  COUNT_DELETED,
  createReader,
  HttpClient,
  outputOf,
  readStoreDamage,
} from '../../../core/clients/store-client/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { storeShortfall } from '../../../core/protocol/verdict.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { countStore } from '../../api/index.ts';
import type { Needs } from '../../wiring/index.ts';

const TIMEOUT_MS = 5_000;
const COUNT_EVERY_MS = 3_600_000;

type Written = Parameters<typeof storeShortfall>[0];

type Given = Needs<'connected' | 'expiry' | 'store'>;

/** Checks whether the stores are down, damaged or missing readings. It uses cheap queries, and never scans all stored readings. */
export class StoreCheck {
  readonly #site: Given;
  #damage: string[] = [];
  #counted = { atMs: Number.NEGATIVE_INFINITY, lacks: 0 };

  constructor(site: Given) {
    this.#site = site;
  }

  /**
   * Runs a test query, and resolves with its error message if it fails. A failed write does not prove an outage, since it may have gone to
   * an extra output, or to only one store of a group.
   */
  async queryError(): Promise<string | undefined> {
    const { config, clock } = this.#site;
    if (outputOf(config.store).language === undefined) return undefined;
    const [reader, toMs] = [createReader(config.store, { clock }), Math.floor(clock.wallMs())];
    const series = { measurement: MEASUREMENTS.probe, site: config.site, device: config.id, metric: 'probe' };
    return reader
      .values({ ...series, fromMs: toMs - 1_000, toMs })
      .then(() => undefined, messageOf)
      .finally(() => reader.close());
  }

  /** The damage that the stores report. A store that is down reports none, which must not count as a repair. */
  async damage(isAnyDown: boolean): Promise<string[]> {
    const found = (await this.#each((http) => readStoreDamage(http))).flat();
    if (found.length > 0 || !isAnyDown) this.#damage = found;
    return this.#damage;
  }

  /**
   * A lower bound on how many written readings are missing from the stores. It is recounted hourly, and on every call while it exceeds
   * `acknowledged`, the number of missing readings that an operator has accepted.
   */
  async lacks(written: Written, acknowledged: number): Promise<number> {
    const [atMs, last] = [this.#site.clock.monotonicMs(), this.#counted];
    if (last.lacks > acknowledged || atMs - last.atMs >= COUNT_EVERY_MS)
      this.#counted = { atMs, lacks: await this.#count(written).catch(() => last.lacks) };
    return this.#counted.lacks;
  }

  async #count(written: Written): Promise<number> {
    const { config, store, clock } = this.#site;
    const [expiry, connected] = [this.#site.expiry(), this.#site.connected()];
    if (config.admin?.meshDir === undefined || !outputOf(config.store).isEmbedded) return 0;
    if (expiry?.current) {
      const count = await countStore(config, clock, connected?.directory && connected.has, expiry.current);
      const { points: storePoints, numbered: storeCount, deleted, expired } = count;
      const found = {
        storePoints,
        storeCount,
        ...(deleted && { storeDeleted: deleted }),
        ...(expired && { storeExpired: expired }),
      };
      return count.mayHaveExpired ? 0 : storeShortfall(written, found);
    }
    const reader = createReader(config.store, { clock });
    if (Number.isFinite(await reader.retentionMs().finally(() => reader.close()))) return 0;
    const { username, password } = loadEndpoints(config.admin.meshDir);
    const path = `/store/size?db=${encodeURIComponent(config.store.database)}`;
    const sizes = await this.#each((http) => http.send({ method: 'GET', path }), { username, password });
    // Each store reports its rows divided by `copies`, so the sum is too low until replication has filled a new store. Multiplying by
    // `copies` gives an upper bound on the stored readings, so that unfinished replication is not reported as a loss.
    const storePoints =
      sizes.reduce((sum, { body }) => sum + JSON.parse(body).rows, 0) * (config.store.group?.copies ?? 1);
    const [, numbered = 0, points = 0] = (await store.query(COUNT_DELETED))[0]?.values[0]?.map(Number) ?? [];
    return Math.floor(storeShortfall(written, { storePoints, storeDeleted: { points, numbered } }));
  }

  #each<T>(ask: (http: HttpClient) => Promise<T>, login?: { username: string; password: string }): Promise<T[]> {
    const [{ store }, { clock }] = [this.#site.config, this.#site];
    const members = outputOf(store).isEmbedded ? (store.group?.members ?? [store]) : [];
    const clients = members.map(
      ({ url }) => new HttpClient({ ...store, ...login, url, timeoutMs: TIMEOUT_MS }, { clock }),
    );
    return Promise.all(clients.map((http) => ask(http).finally(() => http.close())));
  }
}

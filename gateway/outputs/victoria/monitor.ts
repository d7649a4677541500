import { type Clock, delay } from '../../../core/base/time/index.ts';
import { type Answer, HttpClient, type StoreConfig, type StoreDeps } from '../../../core/clients/store-client/index.ts';
import { unexpected } from '../responses.ts';
import type { FlushState, Volatility } from '../types.ts';
import { type Limits, limitsOf } from './limits.ts';
import { type MetricsPage, parseMetricsPage } from './metrics-page.ts';

/** A restart check older than this is repeated before a write, so that the write is not attributed to a dead process and resent. */
const FRESH_MS = 2_500;
/** The wait before rereading /metrics of a just-started process: start times are whole seconds, and the page is cached for one. */
const YOUNG_WAIT_MS = 1_100;
const MARKS_MAX = 256;
const CLUSTER_PATH = /\/insert\/[^/]+\/influx$/;

interface Source {
  http: HttpClient;
  /** The last /metrics page that the process served. Its flags still apply while the process is down. */
  page?: MetricsPage;
  isReadable: boolean;
  /** Recently seen process identities, so that several processes behind a load balancer do not look like restarts. */
  marks: Set<string>;
}

/** Reads /metrics of the process that takes the writes, and of `metricsUrls`, to learn their limits and notice restarts. */
export class Monitor implements Volatility {
  readonly #clock: Clock;
  readonly #sources: [Source, ...Source[]];
  #generation = 0;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #skewMs = 0;
  limits: Limits = limitsOf([]);

  constructor(config: StoreConfig, deps: StoreDeps) {
    const source = (url: string): Source => {
      return { http: new HttpClient({ ...config, url }, deps), isReadable: true, marks: new Set() };
    };
    const root = config.url
      .replace(/\/+$/, '')
      .replace(CLUSTER_PATH, '')
      .replace(/\/influx$/, '');
    this.#clock = deps.clock;
    this.#sources = [source(`${root}/metrics`), ...(config.metricsUrls ?? []).map(source)];
  }

  /** The current time by the VictoriaMetrics server's clock, which decides what is beyond retention. */
  get serverNowMs(): number {
    return this.#clock.wallMs() + this.#skewMs;
  }

  async current(signal?: AbortSignal): Promise<FlushState> {
    return this.#clock.monotonicMs() - this.#checkedMs < FRESH_MS ? this.#state : this.check(signal);
  }

  async check(signal?: AbortSignal): Promise<FlushState> {
    const [first, ...others] = this.#sources;
    try {
      // Ignores failures of the other sources: one vmstorage that is down must not stop the writes to the rest.
      const pages = await Promise.all([
        this.#read(first, signal),
        ...others.map((source) => this.#read(source, signal).catch(() => undefined)),
      ]);
      for (const [at, source] of this.#sources.entries()) this.#note(source, pages[at]);
    } catch (error) {
      this.noteFailure();
      throw error;
    }
    this.limits = limitsOf(this.#sources.flatMap(({ page }) => page ?? []));
    this.#checkedMs = this.#clock.monotonicMs();
    return this.#state;
  }

  /** Call when a request fails. If /metrics is unreadable, this is the only sign of a restart, so one is assumed. */
  noteFailure(): void {
    this.#checkedMs = Number.NEGATIVE_INFINITY;
    if (!this.#sources.some(({ isReadable }) => isReadable)) this.#generation++;
  }

  warnings(): string[] {
    if (this.#generation === 0) return [];
    const [first, ...others] = this.#sources;
    if (others.some(({ isReadable }) => !isReadable)) {
      return ['One of its `metricsUrls` cannot be read, so restarts of that process go unnoticed.'];
    }
    if (!first.isReadable && others.length === 0) {
      return [
        'Its /metrics cannot be read, so a quick restart or its retention can lose readings unnoticed. Allow access, or set `metricsUrls`.',
      ];
    }
    return this.limits.retentionMs === undefined
      ? ['Its retention is unknown, so it may drop old readings unnoticed. List each vmstorage in `metricsUrls`.']
      : [];
  }

  close(): void {
    for (const { http } of this.#sources) http.close();
  }

  get #state(): FlushState {
    return { generation: this.#generation, flushMs: this.limits.flushMs };
  }

  async #read({ http }: Source, signal: AbortSignal | undefined): Promise<MetricsPage | undefined> {
    const get = async (): Promise<MetricsPage | undefined> =>
      pageIn(await http.send({ method: 'GET', path: '' }, signal));
    let page = await get();
    // Waits until the process is a second old; otherwise a quick restart could have the same start time and go unnoticed.
    for (let tries = 0; page?.uptimeS === 0 && tries < 3; tries++) {
      await delay(this.#clock, YOUNG_WAIT_MS, signal);
      page = await get();
    }
    return page;
  }

  #note(source: Source, page: MetricsPage | undefined): void {
    const wasReadable = source.isReadable;
    source.isReadable = page !== undefined;
    if (page === undefined) {
      if (wasReadable) this.#generation++;
      return;
    }
    source.page = page;
    this.#skewMs = (page.startedS + page.uptimeS) * 1_000 - this.#clock.wallMs();
    const mark = `${page.startedS}/${page.brokenConnections}`;
    if (!source.marks.delete(mark)) this.#generation++;
    source.marks.add(mark);
    if (source.marks.size > MARKS_MAX) source.marks.delete(source.marks.values().next().value as string);
  }
}

function pageIn(answer: Answer): MetricsPage | undefined {
  if (answer.status >= 500 || answer.status === 429) throw unexpected(answer);
  return answer.status === 200 ? parseMetricsPage(answer.body) : undefined;
}

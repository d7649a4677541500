import { type Clock, waitAtMost } from '../../../core/base/time/index.ts';
import { SETTINGS, type SiteSettings } from '../../../core/operations/settings.ts';
import type { GatewayClient } from './gateways.ts';

const REFRESH_MS = 1_000;
const WAIT_MS = { first: 3_000, later: 500 };

/** The site's settings, read on demand. While no gateway responds, the last ones stay in force. */
export class SettingsFeed {
  /** The site's settings; undefined until a gateway that has loaded them responds. */
  current: SiteSettings | undefined;
  readonly #gateways: Pick<GatewayClient, 'read'>;
  readonly #clock: Clock;
  #dueMs = Number.NEGATIVE_INFINITY;
  #waiting: Promise<unknown> | undefined;

  constructor(gateways: Pick<GatewayClient, 'read'>, clock: Clock) {
    this.#gateways = gateways;
    this.#clock = clock;
  }

  /** Callers share one read, and wait for it only briefly. Never rejects. */
  async refresh(): Promise<void> {
    if (this.#clock.monotonicMs() >= this.#dueMs)
      this.#waiting = waitAtMost(this.#clock, this.current ? WAIT_MS.later : WAIT_MS.first, this.#read());
    await this.#waiting;
  }

  async #read(): Promise<void> {
    this.#dueMs = Number.POSITIVE_INFINITY;
    const view = await this.#gateways.read(SETTINGS.get, { query: { local: 'true' } }).catch(() => undefined);
    if (view?.state === 'current') this.current = view.settings;
    // `saved` settings are a gateway's possibly outdated copy, so they never replace known settings. Otherwise a reverse proxy that was
    // removed from `trustedProxies` could be trusted again.
    if (view?.state === 'saved') this.current ??= view.settings;
    this.#dueMs = this.#clock.monotonicMs() + REFRESH_MS;
  }
}

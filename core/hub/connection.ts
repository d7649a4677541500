import type { Agent, ClientRequest } from 'node:http';
import type { Clock } from '../base/time/index.ts';
import { httpStream, readBody, transportOf } from '../net/http/request.ts';
import { HUB } from '../operations/hub.ts';
import { BODY_BYTES_MAX } from './envelope.ts';

/** The idle time before a TCP keepalive probe. Probes cost data, so the default, `max`, is longer than the pause between heartbeats. */
const PROBE_MS = { min: 20_000, max: 600_000 };
const PROBING_LASTS_MS = 6 * 3_600_000;
/** Some firewalls refuse a request without a user agent. It has no version, since the site pays for each byte. */
const HEADERS = { 'User-Agent': 'Lattice' };

export class RequestTimeout extends Error {}

/** One kept-alive HTTP connection to one of a hub's URLs. */
export class Connection {
  readonly url: string;
  readonly #clock: Clock;
  readonly #agent: Agent;
  #usedMs = 0;
  /** How long the socket had been idle, if the last request failed on a reused one. */
  #lostAfterMs: number | undefined;
  #probing = { afterMs: PROBE_MS.max, untilMs: 0 };

  constructor(url: string, clock: Clock) {
    this.url = url;
    this.#clock = clock;
    // Skips the TLS certificate check, since Lattice's own handshake authenticates the hub by its pinned key. The check could reject a real
    // hub: the certificate may be a proxy's, or lack the public address of a hub behind NAT.
    this.#agent = new (transportOf(url).Agent)({
      keepAlive: true,
      rejectUnauthorized: false,
      ecdhCurve: 'X25519:P-256:P-384',
    });
  }

  /** Whether the last request failed on an old socket, so that a new one may work. */
  get wasStale(): boolean {
    return this.#lostAfterMs !== undefined;
  }

  async post(body: Buffer, timeoutMs: number, signal: AbortSignal): Promise<{ status: number; body: Buffer }> {
    const idleMs = this.#clock.monotonicMs() - this.#usedMs;
    let request: ClientRequest | undefined;
    const prepare = (sent: ClientRequest): void => {
      request = sent;
      sent.removeHeader('connection');
    };
    let timeout: RequestTimeout | undefined;
    const timer = this.#clock.setTimer(timeoutMs, () => {
      timeout = new RequestTimeout(`no response within ${Math.round(timeoutMs / 1_000)} s`);
      request?.destroy(timeout);
    });
    try {
      const options = { method: 'POST', agent: this.#agent, signal, headers: HEADERS, body, prepare };
      const response = await httpStream(this.url.replace(/\/*$/, HUB.receive.path), options);
      this.#adaptProbing();
      return { status: response.statusCode ?? 0, body: await readBody(response, BODY_BYTES_MAX) };
    } catch (error) {
      this.#lostAfterMs = request?.reusedSocket ? idleMs : undefined;
      throw timeout ?? error;
    } finally {
      timer.cancel();
    }
  }

  close(): void {
    this.#agent.destroy();
  }

  /** Starts TCP keepalive probes sooner if an idle socket failed and a new one worked, since a NAT has probably dropped the idle one. */
  #adaptProbing(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs > this.#probing.untilMs) this.#probing.afterMs = PROBE_MS.max;
    if (this.#lostAfterMs !== undefined && this.#lostAfterMs > PROBE_MS.min) {
      const afterMs = Math.max(PROBE_MS.min, 0.45 * Math.min(this.#lostAfterMs, this.#probing.afterMs));
      this.#probing = { afterMs, untilMs: nowMs + PROBING_LASTS_MS };
    }
    Object.assign(this.#agent, { keepAliveMsecs: this.#probing.afterMs });
    [this.#usedMs, this.#lostAfterMs] = [nowMs, undefined];
  }
}

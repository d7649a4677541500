import type { Clock } from '../../../core/base/time/index.ts';
import { ProbeListeners } from './listeners.ts';
import type { Exchange, ProbePathName, ProbePeer, ProbeSource, Unanswered } from './types.ts';

export interface ProbePathsOptions {
  /** The probe source of each network path, in order of preference. */
  sources: readonly { path: ProbePathName; source: ProbeSource }[];
  clock: Clock;
  /** Consecutive unanswered probes before switching to the next path. */
  unansweredMax?: number;
  /** The longest interval between retries of the preferred paths. */
  retryMs?: number;
}

const UNANSWERED_MAX = 12;
const RETRY_MS = 30_000;
/** Retries start soon and back off, since the usual cause of a fallback is a peer that was restarting. */
const FIRST_RETRY_MS = 1_000;
/** Probes per retry; several, because one may be lost. */
const RETRY_PROBES = 3;

/** The path over which a peer's clock is measured, and why. */
export interface PathState {
  peer: string;
  path: ProbePathName;
  /** Human-readable reason. */
  why: string;
  sinceMs: number;
  /** Consecutive unanswered probes on this path. */
  unanswered: number;
}

interface Choice {
  /** Index into `sources`. */
  at: number;
  why: string;
  sinceMs: number;
  unanswered: number;
  /** When the more preferred network paths are next retried. */
  retryAtMs: number;
}

/**
 * Picks the best working path for each peer. After several consecutive unanswered probes it moves to the next path, wrapping
 * around, and it switches back whenever a better path answers.
 */
export class ProbePaths implements ProbeSource {
  readonly #sources: ProbePathsOptions['sources'];
  readonly #clock: Clock;
  readonly #unansweredMax: number;
  readonly #retryMs: number;
  readonly #listeners = new ProbeListeners();
  readonly #choices = new Map<string, Choice>();

  /** The sources belong to the caller, who starts and stops them. */
  constructor({ sources, clock, unansweredMax = UNANSWERED_MAX, retryMs = RETRY_MS }: ProbePathsOptions) {
    this.#sources = sources;
    this.#clock = clock;
    this.#unansweredMax = unansweredMax;
    this.#retryMs = retryMs;
    for (const [at, { source }] of sources.entries()) {
      source.onExchange((exchange) => this.#answered(at, exchange));
      source.onUnanswered((unanswered) => this.#unanswered(at, unanswered));
    }
  }

  setPeers(peers: readonly ProbePeer[]): void {
    for (const { source } of this.#sources) source.setPeers(peers);
    const names = new Set(peers.map(({ name }) => name));
    for (const name of this.#choices.keys()) if (!names.has(name)) this.#choices.delete(name);
    for (const name of names) {
      if (!this.#choices.has(name)) this.#choices.set(name, this.#choose(0, 'preferred path, not tried yet'));
    }
  }

  probe(peer: string, count: number, spacingMs: number): void {
    const choice = this.#choices.get(peer);
    const nowMs = this.#clock.monotonicMs();
    const isRetry = choice !== undefined && choice.at > 0 && nowMs >= choice.retryAtMs;
    if (isRetry) choice.retryAtMs = nowMs + Math.min(this.#retryMs, nowMs - choice.sinceMs);
    const at = choice?.at ?? 0;
    const better = isRetry ? this.#sources.slice(0, at) : [];
    for (const { source } of better) source.probe(peer, Math.min(count, RETRY_PROBES), spacingMs);
    this.#sources[at]?.source.probe(peer, count, spacingMs);
  }

  onExchange: ProbeSource['onExchange'] = (listener) => this.#listeners.onExchange(listener);
  onUnanswered: ProbeSource['onUnanswered'] = (listener) => this.#listeners.onUnanswered(listener);

  states(): PathState[] {
    return [...this.#choices].map(([peer, { at, why, sinceMs, unanswered }]) => {
      return { peer, path: this.#nameOf(at), why, sinceMs, unanswered };
    });
  }

  #answered(at: number, exchange: Exchange): void {
    const choice = this.#choices.get(exchange.peer);
    if (choice !== undefined && at === choice.at) {
      choice.unanswered = 0;
      choice.why = at === 0 ? 'preferred path, responding' : choice.why;
    } else if (choice !== undefined && at < choice.at) {
      this.#choices.set(exchange.peer, this.#choose(at, `${this.#nameOf(at)} recovered`));
    }
    this.#listeners.notifyExchange(exchange);
  }

  /** Timeouts on a path that is not in use are ignored. */
  #unanswered(at: number, unanswered: Unanswered): void {
    const { peer, probes } = unanswered;
    const choice = this.#choices.get(peer);
    if (choice?.at !== at) return;
    choice.unanswered += probes;
    if (choice.unanswered >= this.#unansweredMax) {
      const next = (at + 1) % this.#sources.length;
      const why = `${choice.unanswered} probes over ${this.#nameOf(at)} timed out`;
      this.#choices.set(peer, this.#choose(next, why));
    }
    this.#listeners.notifyUnanswered(unanswered);
  }

  #choose(at: number, why: string): Choice {
    const nowMs = this.#clock.monotonicMs();
    return { at, why, sinceMs: nowMs, unanswered: 0, retryAtMs: nowMs + Math.min(this.#retryMs, FIRST_RETRY_MS) };
  }

  #nameOf(at: number): ProbePathName {
    return (this.#sources[at] as ProbePathsOptions['sources'][number]).path;
  }
}

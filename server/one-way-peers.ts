import type { Finding } from '../core/protocol/status/finding.ts';
import { findingOf } from '../core/protocol/wording/problem-text.ts';

/** A starting node calls its peers shortly before it accepts their calls. */
const CONFIRM_MS = 10_000;
/** A running node calls about every 30 s, or more often. */
const EXPIRY_MS = 45_000;

/** Detects the nodes that keep calling this one although it cannot reach them. They are not down: an address or a firewall is wrong. */
export class OneWayPeers {
  readonly #calls = new Map<string, { firstMs: number; lastMs: number }>();

  /** Notes a call from a node that is unreachable. */
  called(name: string, nowMs: number): void {
    const known = this.#calls.get(name);
    const firstMs = known && nowMs - known.lastMs < EXPIRY_MS ? known.firstMs : nowMs;
    this.#calls.set(name, { firstMs, lastMs: nowMs });
  }

  reached(name: string): void {
    this.#calls.delete(name);
  }

  has(name: string, nowMs: number): boolean {
    const { firstMs = 0, lastMs = 0 } = this.#calls.get(name) ?? {};
    return lastMs - firstMs >= CONFIRM_MS && nowMs - lastMs < EXPIRY_MS;
  }
}

export const unreachableFinding = (node: string, host: string, from: readonly string[]): Finding =>
  findingOf('NODE_UNREACHABLE', { aspect: 'one-way', node }, { host, peers: from.join(' and ') });

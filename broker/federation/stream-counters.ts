import type { Logger } from 'pino';
import type { DropCause, LinkCounters } from './limits.ts';
import type { FederationPort } from './port.ts';

export interface StreamCountersOptions {
  port: FederationPort;
  log: Logger;
  /** Undefined while the link is down. */
  countersOf: (neighbour: string) => LinkCounters | undefined;
  nextHop: (node: string) => string | undefined;
}

export class StreamCounters {
  readonly #options: StreamCountersOptions;
  /** Messages dropped while there was no route, by destination and cause. */
  readonly #lost = new Map<string, Partial<Record<DropCause, number>>>();

  constructor(options: StreamCountersOptions) {
    this.#options = options;
  }

  sent(hop: string, messages: number): void {
    const counters = this.#options.countersOf(hop);
    if (counters !== undefined) counters.sent += messages;
  }

  resent(node: string): void {
    const counters = this.#countersTo(node);
    if (counters !== undefined) counters.resends += 1;
  }

  /** Counts and logs QoS 1 and 2 messages that were dropped for `node`. */
  dropped(node: string, cause: DropCause, count: number): void {
    this.#countDropped(node, cause, count);
    const fields = { code: 'LINK_BACKLOG_DROPPED', node, cause, count };
    this.#options.log.error(fields, 'dropped messages for a remote broker');
  }

  /** Counts QoS 0 messages dropped from a link's queue. */
  shed(hop: string, count: number): void {
    const counters = this.#options.countersOf(hop);
    if (counters !== undefined) counters.dropped.volatile += count;
    if (count > 0) this.#options.port.noteGap(hop, 'volatile', count);
  }

  /** Counts a QoS 0 message dropped because there is no route to `node`. */
  unreachable(node: string): void {
    this.#countDropped(node, 'volatile', 1);
  }

  lostOf(node: string): Partial<Record<DropCause, number>> {
    return { ...this.#lost.get(node) };
  }

  #countDropped(node: string, cause: DropCause, count: number): void {
    // A message that only a share group misses leaves no gap in the readings.
    if (cause !== 'shares') this.#options.port.noteGap(node, cause, count);
    const counters = this.#countersTo(node);
    if (counters !== undefined) {
      counters.dropped[cause] += count;
      return;
    }
    const lost = this.#lost.get(node) ?? {};
    lost[cause] = (lost[cause] ?? 0) + count;
    this.#lost.set(node, lost);
  }

  #countersTo(node: string): LinkCounters | undefined {
    const hop = this.#options.nextHop(node);
    return hop === undefined ? undefined : this.#options.countersOf(hop);
  }
}

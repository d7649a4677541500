import type { Logger } from 'pino';
import type { Clock } from '../../core/base/time/index.ts';
import type { InterestFrame, InterestTable } from './interest/index.ts';
import type { Neighbour } from './neighbour.ts';
import type { LinkStateDatabase } from './topology/index.ts';

export interface InterestFollowerOptions {
  brokerId: string;
  table: InterestTable;
  database: LinkStateDatabase;
  clock: Clock;
  log: Logger;
  neighbourTo: (node: string) => Neighbour | undefined;
  /** Reports to `node` which version of its filters is applied here. */
  reportApplied: (node: string, boot: string, version: number) => void;
}

/** An unanswered snapshot request is repeated after this long. */
const PULL_MS = 2_000;

interface Pull {
  neighbour: Neighbour;
  atMs: number;
}

export class InterestFollower {
  readonly #options: InterestFollowerOptions;
  /** Pending requests for a snapshot of a broker's filters. At most one per broker, because snapshots can be large. */
  readonly #pulls = new Map<string, Pull>();

  constructor(options: InterestFollowerOptions) {
    this.#options = options;
  }

  /** Whether the broker's known filters are at least as new as its advertisement. */
  isCurrent(node: string): boolean {
    const advertised = this.#options.database.of(node);
    const known = this.#options.table.version(node);
    if (advertised === undefined || known === undefined || known.boot !== advertised.boot) return false;
    if (known.version !== advertised.interestVersion) return known.version > advertised.interestVersion;
    return known.hash === advertised.interestHash;
  }

  onAdvertisement(neighbour: Neighbour, node: string): void {
    const { database, reportApplied, table } = this.#options;
    if ((database.of(node)?.interestVersion ?? 0) === 0) return;
    if (!this.isCurrent(node)) {
      this.#pull(neighbour, node);
      return;
    }
    // Acknowledge the applied version again, because the previous acknowledgement may have been lost.
    const known = table.version(node);
    if (known !== undefined) reportApplied(node, known.boot, known.version);
  }

  /** Returns true if the frame was new and should be forwarded. */
  onFrame(neighbour: Neighbour, frame: InterestFrame): boolean {
    const { brokerId, table, reportApplied, log } = this.#options;
    const { node, boot, version } = frame;
    if (node === brokerId) return false;
    switch (table.apply(frame)) {
      case 'applied':
        this.#pulls.delete(node);
        reportApplied(node, boot, version);
        if (!this.isCurrent(node)) this.#pull(neighbour, node);
        return true;
      case 'partial':
        return true;
      case 'damaged':
        this.#pulls.delete(node);
        this.#pull(neighbour, node);
        return false;
      case 'pull':
        this.#pull(neighbour, node);
        return false;
      case 'refused':
        log.error({ code: 'LINK_PROTOCOL', node }, 'remote broker exceeded the topic filter limit');
        return false;
      default:
        return false;
    }
  }

  /** Newly reachable brokers may have lost earlier acknowledgements, so repeat them. */
  onJoined(nodes: readonly string[]): void {
    const { table, reportApplied } = this.#options;
    for (const node of nodes) {
      const known = table.version(node);
      if (known !== undefined) reportApplied(node, known.boot, known.version);
    }
  }

  onDetached(neighbour: Neighbour): void {
    for (const [node, pull] of this.#pulls) if (pull.neighbour === neighbour) this.#pulls.delete(node);
  }

  onTick(reachable: readonly string[]): void {
    for (const node of reachable) {
      const neighbour = this.isCurrent(node) ? undefined : this.#options.neighbourTo(node);
      if (neighbour !== undefined) this.#pull(neighbour, node);
    }
  }

  #pull(neighbour: Neighbour, node: string): void {
    const nowMs = this.#options.clock.monotonicMs();
    const pending = this.#pulls.get(node);
    if (pending !== undefined && nowMs - pending.atMs < PULL_MS) return;
    this.#pulls.set(node, { neighbour, atMs: nowMs });
    neighbour.control({ type: 'interestPull', node });
  }
}

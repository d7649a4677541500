import type { Logger } from 'pino';
import type { Clock, Timer } from '../../core/base/time/index.ts';
import type { FederationPort } from './port.ts';

export interface OwnIncarnationOptions {
  port: FederationPort;
  clock: Clock;
  log: Logger;
  floodOwn: () => void;
  onRenewed: (incarnation: string) => void;
}

const OUTBIDS_AT_ONCE = 20;
const OUTBID_PAUSE_MS = 5_000;

/** Keeps this broker's advertisement newer than those of its earlier incarnations. */
export class OwnIncarnation {
  readonly #options: OwnIncarnationOptions;
  #outbidTimer: Timer | undefined;
  #renewal: Promise<void> | undefined;

  constructor(options: OwnIncarnationOptions) {
    this.#options = options;
  }

  /**
   * Floods this broker's advertisement to supersede a stale one. Once is usually enough, but two processes with the same id would
   * do so forever, so a high `count` is rate-limited.
   */
  outbid(count: number): void {
    const { clock, log, port, floodOwn } = this.#options;
    if (count <= OUTBIDS_AT_ONCE) {
      floodOwn();
      return;
    }
    if (this.#outbidTimer !== undefined) return;
    log.error({ code: 'LINK_REFUSED', node: port.brokerId }, 'another broker in the mesh uses this broker id');
    this.#outbidTimer = clock.setTimer(OUTBID_PAUSE_MS, () => {
      this.#outbidTimer = undefined;
      floodOwn();
    });
  }

  /** Starts a new incarnation (journal id) after a rollback. At most once per process: no peer can be ahead of the new one. */
  renew(node: string): void {
    const { port, log, onRenewed } = this.#options;
    if (this.#renewal !== undefined) return;
    log.warn({ code: 'JOURNAL_OLDER', node }, 'a peer has received records beyond the end of this journal');
    this.#renewal = port.renewIncarnation().then(
      () => onRenewed(port.incarnation),
      (error: unknown) => {
        this.#renewal = undefined;
        log.error({ error }, 'failed to start a new incarnation; retrying on the next request');
      },
    );
  }

  stop(): void {
    this.#outbidTimer?.cancel();
  }

  async settled(): Promise<void> {
    await this.#renewal;
  }
}

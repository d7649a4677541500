import type { Logger } from 'pino';
import { messageOf } from '../../../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../../../core/base/time/index.ts';
import { trimLog, writeSnapshot } from './stored-log.ts';
import type { Znodes } from './znodes.ts';

const SNAPSHOT_ENTRIES = 1_000;
const SNAPSHOT_BYTES = 4 * 1024 * 1024;
/** Lets the other gateways read the last entries before they are trimmed, so that they need not load the snapshot. */
const TRIM_DELAY_MS = 1_000;

type Deps = { clock: Clock; log?: Pick<Logger, 'warn'> };
type Capture = () => Promise<{ position: number; state: Uint8Array }>;

/**
 * Replaces the log with a snapshot. No election is needed: the task falls to the author of every thousandth entry, and to a gateway
 * that has appended many bytes. A failed attempt is left to the next one.
 */
export class Compactor {
  readonly #size: { bytes: number };
  readonly #deps: Deps;
  readonly #capture: Capture;
  #appendedBytes = 0;
  #isRunning = false;

  constructor(size: { bytes: number }, deps: Deps, capture: Capture) {
    this.#size = size;
    this.#deps = deps;
    this.#capture = capture;
  }

  appended(znodes: Znodes, position: number, requests: readonly Uint8Array[]): void {
    for (const { length } of requests) this.#appendedBytes += length;
    const isLarge = this.#appendedBytes > Math.max(SNAPSHOT_BYTES, this.#size.bytes / 2);
    if ((position % SNAPSHOT_ENTRIES === 0 || isLarge) && !this.#isRunning) void this.#compact(znodes);
  }

  async #compact(znodes: Znodes): Promise<void> {
    this.#isRunning = true;
    this.#appendedBytes = 0;
    try {
      const { position, state } = await this.#capture();
      await writeSnapshot(znodes, position, state);
      await delay(this.#deps.clock, TRIM_DELAY_MS, znodes.connection.lost);
      await trimLog(znodes, position);
    } catch (error) {
      this.#deps.log?.warn({ reason: messageOf(error) }, 'failed to compact the log in ZooKeeper');
    } finally {
      this.#isRunning = false;
    }
  }
}

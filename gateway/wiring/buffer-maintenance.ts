import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { codeOf, ERROR_CODES, messageOf } from '../../core/base/errors/index.ts';
import { probeDisk } from '../../core/base/files/index.ts';
import { repeat, type Timer } from '../../core/base/time/index.ts';
import { type DurableLog, diskError } from '../../core/base/wal/index.ts';
import type { GatewayConfig } from '../config.ts';
import { Scrubber, segmentBytesOf } from '../pipeline/buffer/index.ts';
import { BufferLimits, type BufferLimitsOptions } from '../pipeline/overflow/buffer-limits.ts';

const POLL_MS = 1_000;
/** A disk with this much more free space than required is measured less often. */
const AMPLE = { bytes: 4 * 1024 ** 3, intervalMs: 10_000 };

export const bufferDirectoryOf = ({ dataDir }: Pick<GatewayConfig, 'dataDir'>): string => join(dataDir, 'buffer');

export interface BufferMaintenanceOptions
  extends Omit<BufferLimitsOptions, 'gateway' | 'bounds' | 'freeBytes' | 'onDropPass'> {
  config: Pick<GatewayConfig, 'id' | 'dataDir' | 'buffer'>;
  log: DurableLog;
  logger: Logger;
}

export class BufferMaintenance {
  readonly bounds: BufferLimits;
  /** Set it after a failed write on this machine. The disk is then probed until it works, since no reading may come to test it. */
  isDiskSuspect = false;
  diskFault: unknown;
  readonly #options: BufferMaintenanceOptions;
  readonly #scrubber: Scrubber;
  #free = { bytes: 0, atMs: 0 };
  #timer: Timer | undefined;
  #looking: Promise<void> = Promise.resolve();
  /** The last error, so that a persistent disk fault is logged once. */
  #lastError: string | undefined;

  constructor(options: BufferMaintenanceOptions) {
    const { config, log, logger, clock } = options;
    const { code, what } = { code: 'BUFFER_BOUND' as const, ...ERROR_CODES.BUFFER_BOUND };
    this.#options = options;
    this.bounds = new BufferLimits({
      ...options,
      gateway: config.id,
      bounds: { ...config.buffer, segmentBytes: segmentBytesOf(config.buffer) },
      freeBytes: () => this.#freeBytes(),
      onDropPass: (givenUp) => logger.warn({ code, ...givenUp }, what),
    });
    this.#scrubber = new Scrubber({
      log,
      clock,
      bytesPerSecond: config.buffer.scrubBytesPerSecond,
      onDamage: (gap) => logger.error({ code: 'BUFFER_DAMAGED', ...gap }, ERROR_CODES.BUFFER_DAMAGED.what),
      onError: (error) => logger.warn({ code: codeOf(error), reason: messageOf(error) }, 'failed to read the buffer'),
    });
  }

  start(): void {
    this.#scrubber.start();
    this.#timer = repeat(this.#options.clock, POLL_MS, () => {
      this.#looking = this.#look();
      return this.#looking;
    });
  }

  async stop(): Promise<void> {
    this.#timer?.cancel();
    await Promise.all([this.#scrubber.stop(), this.#looking]);
  }

  async #freeBytes(): Promise<number> {
    const { config, clock } = this.#options;
    const atMs = clock.monotonicMs();
    if (this.#free.bytes < config.buffer.freeBytesMin + AMPLE.bytes || atMs - this.#free.atMs >= AMPLE.intervalMs) {
      const { bavail, bsize } = await statfs(bufferDirectoryOf(config));
      this.#free = { bytes: bavail * bsize, atMs };
    }
    return this.#free.bytes;
  }

  async #look(): Promise<void> {
    if (this.isDiskSuspect) {
      const { dataDir } = this.#options.config;
      const error = await probeDisk(dataDir);
      this.isDiskSuspect = error !== undefined;
      this.diskFault = error && diskError(error, `Writing in ${dataDir}`);
    }
    try {
      await this.bounds.look();
      this.#lastError = undefined;
    } catch (error) {
      const reason = messageOf(error);
      if (reason !== this.#lastError)
        this.#options.logger.error({ code: codeOf(error), reason }, 'failed to enforce the buffer limits');
      this.#lastError = reason;
    }
  }
}

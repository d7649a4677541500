import type { Logger } from 'pino';
import { ERROR_CODES, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { deadLetter, meshTopic, parseMeshTopic, parseMetricTopic } from '../../../core/protocol/index.ts';
import { type Readable, recordText } from '../buffer/index.ts';

export interface DeadLettersOptions {
  site: string;
  gatewayId: string;
  clock: Clock;
  log: Logger;
  publish: (topic: string, payload: string) => Promise<void>;
  onLetter: (site: string) => void;
}

/** Logs rejections, and publishes them to the source device's `deadletter` topic. */
export class DeadLetters {
  readonly #options: DeadLettersOptions;
  /** Letters that were only logged, because the broker was unreachable. */
  unpublished = 0;

  constructor(options: DeadLettersOptions) {
    this.#options = options;
  }

  refused({ topic, payload, error }: { topic: string; payload: Uint8Array; error: LatticeError }): void {
    const { site, device } = parseMeshTopic(topic) ??
      parseMetricTopic(topic) ?? { site: this.#options.site, device: this.#options.gatewayId };
    this.#options.log.warn({ code: error.code, topic, reason: error.message }, ERROR_CODES[error.code].what);
    this.#publish(site, device, topic, payload, error);
  }

  rejected(record: Readable, reason: string): void {
    const error = new LatticeError('STORE_REJECTED', reason);
    const { site, device } = sourceOf(record);
    const topic = meshTopic(site, device, record.type === 'reading' ? 'state' : record.type);
    this.#options.log.error({ code: error.code, topic, reason }, ERROR_CODES[error.code].what);
    this.#publish(site, device, topic, Buffer.from(recordText(record)), error);
  }

  unreadable(bytes: Uint8Array): void {
    const { site, gatewayId, log } = this.#options;
    const error = new LatticeError('BUFFER_UNREADABLE', `Cannot decode a buffer record of ${bytes.byteLength} bytes.`);
    log.error({ code: error.code, bytes: bytes.byteLength }, ERROR_CODES[error.code].what);
    this.#publish(site, gatewayId, meshTopic(site, gatewayId, 'deadletter'), bytes, error);
  }

  #publish(site: string, device: string, topic: string, payload: Uint8Array, error: LatticeError): void {
    const { clock, gatewayId, log, publish, onLetter } = this.#options;
    onLetter(site);
    const atMs = Math.round(clock.wallMs());
    const letter = deadLetter({ code: error.code, reason: error.message, topic, payload, atMs, by: gatewayId });
    const to = meshTopic(site, device, 'deadletter');
    publish(to, JSON.stringify(letter)).catch((cause: unknown) => {
      this.unpublished++;
      log.warn({ topic: to, reason: messageOf(cause) }, 'failed to publish a dead letter');
    });
  }
}

function sourceOf(record: Readable): { site: string; device: string } {
  switch (record.type) {
    case 'reading':
      return record.reading;
    case 'gap':
      return record;
    case 'health':
      return { site: record.site, device: record.health.node };
    case 'linkgap':
      return { site: record.site, device: record.gap.node };
  }
}

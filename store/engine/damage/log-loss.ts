import type { Catalogue } from '../catalogue/index.ts';

const RECORDS = 'log_lost_records';
const FROM_MS = 'log_lost_from_ms';
const TO_MS = 'log_lost_to_ms';

/**
 * Write-ahead log records that were lost before their points reached chunk files. Each start rediscovers the gap, until a flush
 * passes it and records the loss in the catalogue.
 */
export class LogLoss {
  readonly #directory: string;
  readonly #catalogue: Catalogue;
  records: number;
  /** Arrival times of the records before and after the gap; 0 if there is none. */
  #fromMs: number;
  #toMs: number;

  constructor(directory: string, catalogue: Catalogue, noted: (name: string) => number | undefined) {
    this.#directory = directory;
    this.#catalogue = catalogue;
    this.records = noted(RECORDS) ?? 0;
    this.#fromMs = noted(FROM_MS) ?? 0;
    this.#toMs = noted(TO_MS) ?? 0;
  }

  get text(): string {
    const when = [
      ...(this.#fromMs > 0 ? [`after ${new Date(this.#fromMs).toISOString()}`] : []),
      ...(this.#toMs > 0 ? [`before ${new Date(this.#toMs).toISOString()}`] : []),
    ].join(' and ');
    const writes = this.records === 1 ? '1 write' : `${this.records} writes`;
    return `${this.#directory} is damaged: ${writes} to unknown series${when && `, received ${when},`} cannot be read.`;
  }

  add(records: number, fromMs: number, toMs: number): void {
    if (records <= 0) return;
    if (this.records === 0) this.#fromMs = Math.floor(fromMs);
    this.#toMs = Math.ceil(toMs);
    this.records += records;
    this.#catalogue.note(['putState', RECORDS, this.records]);
    this.#catalogue.note(['putState', FROM_MS, this.#fromMs]);
    this.#catalogue.note(['putState', TO_MS, this.#toMs]);
  }

  async settle(flush: () => Promise<void>): Promise<void> {
    this.#catalogue.note(['putState', RECORDS, 0]);
    await flush();
    this.records = 0;
  }
}

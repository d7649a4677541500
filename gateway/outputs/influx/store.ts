import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import {
  type Answer,
  HttpClient,
  type StoreConfig,
  type StoreDeps,
  withDeadline,
} from '../../../core/clients/store-client/index.ts';
import type { Point } from '../../../core/protocol/index.ts';
import type { ReadingBatch } from '../../series/index.ts';
import { addressOf } from '../address.ts';
import {
  type Lines,
  PartialWrites,
  type SendLines,
  writeInBatches,
  writeReadingLines,
} from '../line-protocol/index.ts';
import { probeByQuery } from '../probe.ts';
import { querySeries, writeVerdict } from '../responses.ts';
import type { QuerySeries, Rewrites, TimeSeriesStore, WriteResult } from '../types.ts';
import { InfluxConnection } from './connection.ts';

/** The InfluxDB 1.x driver, built on npm `influx`. */
export class InfluxStore implements TimeSeriesStore {
  readonly name: string;
  readonly #config: StoreConfig;
  readonly #deps: StoreDeps;
  readonly #http: HttpClient;
  readonly #partial: PartialWrites;
  readonly #idle: InfluxConnection[] = [];
  readonly #closed = new AbortController();

  constructor(config: StoreConfig, deps: StoreDeps) {
    this.name = `influx ${addressOf(config.url)}/${config.database}`;
    this.#config = config;
    this.#deps = deps;
    this.#http = new HttpClient(config, deps);
    this.#partial = new PartialWrites(this.#http, config.database);
  }

  write(points: readonly Point[], signal?: AbortSignal): Promise<WriteResult> {
    return writeInBatches(points, (lines) => this.#send(lines, signal));
  }

  writeReadings(batch: ReadingBatch, indexes: ArrayLike<number>, signal?: AbortSignal): Promise<WriteResult> {
    return writeReadingLines(batch, indexes, (lines) => this.#send(lines, signal));
  }

  async query(statement: string, signal?: AbortSignal): Promise<QuerySeries[]> {
    const response = await this.#run(
      (connection) => connection.client.queryRaw(statement, { precision: 'ms', method: 'POST' }),
      signal,
    );
    return querySeries(isAnswer(response) ? response : okay(response));
  }

  async ping(signal?: AbortSignal): Promise<void> {
    const hosts = await this.#run((connection) => connection.client.ping(this.#config.timeoutMs), signal);
    if (Array.isArray(hosts) && hosts.every((host) => host.online)) return;
    throw new LatticeError('STORE_UNREACHABLE', 'The store did not respond to a ping.');
  }

  probe(signal?: AbortSignal): Promise<Rewrites> {
    return probeByQuery(this, this.#deps.clock, signal);
  }

  async ensureDatabase(): Promise<void> {
    const failure = await this.#run((connection) => connection.client.createDatabase(this.#config.database));
    if (isAnswer(failure)) querySeries(failure);
  }

  async close(): Promise<void> {
    this.#closed.abort();
    this.#http.close();
    for (const connection of this.#idle.splice(0)) connection.destroy();
  }

  async #send(lines: Lines, signal: AbortSignal | undefined, isRetry = false): ReturnType<SendLines> {
    const text = lines.bytes.toString();
    const sent = await this.#run(async (connection) => {
      await connection.write(text);
      return connection.answer(this.#deps.clock.wallMs());
    }, signal);
    const answer = sent ?? { status: 0, body: '', isFromInflux: false };
    const verdict = writeVerdict(answer, lines.count);
    if (verdict.type === 'stored') return undefined;
    if (verdict.type === 'refused') return (await this.#partial.resend(lines, answer, signal)) ?? verdict.reason;
    if (isRetry) throw new LatticeError('STORE_MISCONFIGURED', `The store has no database ${this.#config.database}.`);
    await this.ensureDatabase();
    return this.#send(lines, signal, true);
  }

  /** Runs a client call on a dedicated connection. A server rejection resolves as its Answer. */
  async #run<T>(call: (connection: InfluxConnection) => Promise<T>, signal?: AbortSignal): Promise<T | Answer> {
    const signals = signal === undefined ? [this.#closed.signal] : [this.#closed.signal, signal];
    if (signals.some((one) => one.aborted)) throw new LatticeError('STORE_UNREACHABLE', 'The request was cancelled.');
    const connection = this.#idle.pop() ?? new InfluxConnection(this.#config);
    const { clock } = this.#deps;
    const { timeoutMs } = this.#config;
    connection.begin();
    try {
      const result = await withDeadline(call(connection), {
        clock,
        timeoutMs,
        signals,
        cancel: () => connection.destroy(),
      });
      this.#idle.push(connection);
      return result;
    } catch (error) {
      const refusal = error instanceof LatticeError ? undefined : refusalOf(error, connection.answer(clock.wallMs()));
      if (refusal === undefined) {
        connection.destroy();
        throw unreachable(error);
      }
      this.#idle.push(connection);
      return refusal;
    }
  }
}

/** The server's response behind a client error, if there was one. */
function refusalOf(error: unknown, answer: Answer | undefined): Answer | undefined {
  if (error instanceof Error && error.constructor.name === 'ResultError') {
    const reason = error.message.replace(/^Error from InfluxDB: /, '');
    return { status: 400, body: JSON.stringify({ error: reason }), isFromInflux: true };
  }
  return answer !== undefined && answer.status >= 300 ? answer : undefined;
}

function isAnswer(value: unknown): value is Answer {
  return typeof value === 'object' && value !== null && 'isFromInflux' in value;
}

function okay(response: unknown): Answer {
  return { status: 200, body: JSON.stringify(response), isFromInflux: true };
}

function unreachable(error: unknown): LatticeError {
  if (error instanceof LatticeError) return error;
  return new LatticeError('STORE_UNREACHABLE', `${messageOf(error) || 'The store is not available'}.`, {
    cause: error,
  });
}

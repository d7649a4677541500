import { decodeJson } from '../../core/base/bytes/index.ts';
import { codeOf, ERROR_CODES, type ErrorCode, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import {
  HttpClient,
  type HttpRequest,
  type RawAnswer,
  requestScan,
  type ScanPage,
  type ScanRequest,
  type StoreConfig,
  type StoreDeps,
} from '../../core/clients/store-client/index.ts';
import { FENCE_HEADER, formatFence } from '../../core/protocol/index.ts';
import type { WriteOutcome, WriteRequest } from '../engine/index.ts';
import type { EndPoint } from '../influxql/index.ts';
import type {
  ColumnsRequest,
  EndsRequest,
  FoldsAnswer,
  FoldsRequest,
  GroupChange,
  Member,
  Place,
  Schema,
  SeriesList,
  SeriesPoints,
  Warn,
} from './member.ts';
import { outcomeSchema, schemaSchema, seriesSchema, toJson } from './requests.ts';
import { decodeEnds, decodeFolds, decodePoints } from './responses.ts';

/** The timeout for a schema request, which a healthy store answers almost at once. */
const QUICK_TIMEOUT_MS = 2_000;
const SLOW_TIMEOUT_MS = 10_000;
/** Ping interval during a long request. */
const PROBE_INTERVAL_MS = 1_000;

/** An unreachable member; the query is retried without it. */
export class MemberOffline extends LatticeError {
  readonly member: string;

  constructor(member: string, cause: unknown) {
    super('STORE_MEMBER_AWAY', `${member}: ${messageOf(cause)}`, { cause });
    this.member = member;
  }
}

/** An HTTP client for another store of the group. The server side is routes.ts. */
export class RemoteMember implements Member {
  readonly name: string;
  readonly #http: HttpClient;
  readonly #quick: HttpClient;
  readonly #slow: HttpClient;
  readonly #clock: Clock;

  constructor(name: string, config: StoreConfig, deps: StoreDeps) {
    this.name = name;
    this.#clock = deps.clock;
    this.#http = new HttpClient(config, deps);
    this.#quick = new HttpClient({ ...config, timeoutMs: QUICK_TIMEOUT_MS }, deps);
    this.#slow = new HttpClient({ ...config, timeoutMs: SLOW_TIMEOUT_MS }, deps);
  }

  schema(allowsSlow = false): Promise<Schema> {
    const http = allowsSlow ? this.#slow : this.#quick;
    return this.#ask('schema', {}, (bytes) => schemaSchema.parse(decodeJson(bytes)), { http });
  }

  series(place: Place): Promise<SeriesList> {
    return this.#ask('series', place, (bytes) => seriesSchema.parse(decodeJson(bytes)));
  }

  columns(request: ColumnsRequest, warn: Warn): Promise<SeriesPoints[]> {
    return this.#ask('columns', request, decodePoints, { warn });
  }

  folds(request: FoldsRequest, warn: Warn): Promise<FoldsAnswer> {
    return this.#ask('folds', request, (bytes) => decodeFolds(bytes, request.calls), { warn });
  }

  ends(request: EndsRequest, warn: Warn): Promise<(EndPoint | undefined)[]> {
    return this.#ask('ends', request, (bytes) => decodeEnds(bytes.toString('utf8')), { warn });
  }

  /** Scans a page of the member's own data. Undefined if the request needs InfluxQL, or if it fails. */
  scan(request: ScanRequest): Promise<ScanPage | undefined> {
    return requestScan({ ...request, isOwn: true }, (sent) => this.#watched(this.#http, sent)).catch(() => undefined);
  }

  change(change: GroupChange): Promise<void> {
    return this.#ask('change', change, () => undefined);
  }

  write({ database, policy, body, stampUnitNs, fence }: WriteRequest): Promise<WriteOutcome> {
    const request = {
      ...({ method: 'POST', path: '/store/group/write', contentType: 'text/plain; charset=utf-8', body } as const),
      parameters: { db: database, unit: String(stampUnitNs), ...(policy === undefined ? {} : { rp: policy }) },
      headers: fence === undefined ? {} : { [FENCE_HEADER]: formatFence(fence) },
    };
    return this.#send(this.#http, request, (bytes) => {
      const { dropReason, fencedBy, ...rest } = outcomeSchema.parse(decodeJson(bytes));
      return {
        ...rest,
        ...(dropReason === undefined ? {} : { dropReason }),
        ...(fencedBy === undefined ? {} : { fencedBy }),
      };
    });
  }

  close(): void {
    this.#http.close();
    this.#quick.close();
    this.#slow.close();
  }

  #ask<T>(
    what: string,
    question: object,
    read: (bytes: Buffer) => T,
    { http = this.#http, warn }: { http?: HttpClient; warn?: Warn } = {},
  ): Promise<T> {
    const contentType = 'application/json';
    return this.#send(
      http,
      { method: 'POST', path: `/store/group/${what}`, contentType, body: toJson(question) },
      read,
      warn,
    );
  }

  /** A query may take minutes, so a hung store is detected by pings instead of a timeout. */
  async #watched(http: HttpClient, request: HttpRequest): Promise<RawAnswer> {
    if (http !== this.#http) return http.exchange(request);
    const [answered, lost] = [new AbortController(), new AbortController()];
    const watch = async (): Promise<void> => {
      while (!answered.signal.aborted) {
        await delay(this.#clock, PROBE_INTERVAL_MS, answered.signal);
        if (!answered.signal.aborted) await this.#quick.exchange({ method: 'GET', path: '/ping' }, answered.signal);
      }
    };
    watch().catch(() => lost.abort());
    try {
      return await http.exchange(request, lost.signal);
    } finally {
      // Without a reason, abort() builds a DOMException, which is slow.
      answered.abort('answered');
    }
  }

  async #send<T>(http: HttpClient, request: HttpRequest, read: (bytes: Buffer) => T, warn?: Warn): Promise<T> {
    const { status, bytes, damage } = await this.#watched(http, request).catch((error: unknown) => {
      throw new MemberOffline(this.name, error);
    });
    if (status === 200) {
      try {
        if (damage !== undefined) warn?.(decodeURIComponent(damage));
        return read(bytes);
      } catch (cause) {
        throw new MemberOffline(this.name, new Error(`invalid response: ${messageOf(cause)}`, { cause }));
      }
    }
    const { error, code } = refusalIn(bytes);
    // A server error fails over to another member; an invalid request does not.
    if (code === undefined || status >= 500) throw new MemberOffline(this.name, new Error(error));
    throw new LatticeError(code, error);
  }
}

function refusalIn(bytes: Buffer): { error: string; code: ErrorCode | undefined } {
  try {
    const { error, code } = decodeJson(bytes) as { error?: unknown; code?: unknown };
    const isKnown = typeof code === 'string' && Object.hasOwn(ERROR_CODES, code);
    return { error: String(error), code: isKnown ? (code as ErrorCode) : undefined };
  } catch (cause) {
    return { error: `no reason given (${codeOf(cause)})`, code: undefined };
  }
}

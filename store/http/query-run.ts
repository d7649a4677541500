import type { FastifyReply } from 'fastify';
import { type Scope, scopeViewOf } from '../../core/auth/index.ts';
import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import {
  executeStatement,
  INTERRUPTED,
  isReadOnly,
  type QueryContext,
  type ResultSeries,
  rowBytes,
  type Statement,
  type StatementResult,
  scopeFilter,
  yieldTurn,
} from '../influxql/index.ts';
import type { StoreAppDeps } from './deps.ts';
import type { Encoder } from './encoder.ts';
import { headerText, messageFor, sendError, statusOf } from './errors.ts';
import { QueryResponse } from './query-response.ts';

const NS_PER_MS = 1_000_000n;
/** Size of the rows encoded at once, which takes a few milliseconds. */
const PIECE_BYTES = 256 * 1024;

export interface QueryRequest
  extends Pick<QueryContext, 'database' | 'policy' | 'running' | 'query' | 'pause' | 'mayCopy' | 'isGrafanaPanel'> {
  encoder: Encoder;
  scope?: Scope | undefined;
  /** Query only the local store, not its group. */
  isOwn: boolean;
  /** Return a partial result if some data is unreachable. */
  allowsParts: boolean;
}

export class QueryRun {
  readonly #deps: StoreAppDeps;
  readonly #request: QueryRequest;
  readonly #reply: FastifyReply;
  readonly #response: QueryResponse;
  /** Warnings already sent in a header. */
  readonly #warnings = new Set<string>();

  constructor(deps: StoreAppDeps, request: QueryRequest, reply: FastifyReply) {
    const { running, query } = request;
    this.#deps = deps;
    this.#request = request;
    this.#reply = reply.type(request.encoder.contentType);
    const deadlineMs = query.startMs + deps.limits.queryMsMax;
    this.#response = new QueryResponse(reply, { running, query, clock: deps.clock, deadlineMs });
  }

  /** Statements after a failed one are not run, since they may depend on it. */
  async answer(statements: readonly Statement[]): Promise<void> {
    const { encoder, running, query } = this.#request;
    const response = this.#response;
    let hasFailed = false;
    for (const [statementId, statement] of statements.entries()) {
      if (hasFailed) {
        if (encoder.hasMessages) response.add(encoder.end(statementId, { error: 'not executed' }));
        continue;
      }
      try {
        await response.flush();
        const { messages } = await running.run(query, this.#deps.clock, (commit) =>
          this.#execute(statementId, statement, commit),
        );
        const rest = encoder.hasMessages ? messages : messages?.filter(({ text }) => !this.#warnings.has(text));
        response.add(encoder.end(statementId, rest === undefined ? {} : { messages: rest }));
      } catch (error) {
        hasFailed = true;
        if (isRefusal(error)) running.countRefusal();
        else if (statusOf(error) >= 500) this.#reply.log.error({ err: error }, 'statement failed');
        if (!encoder.hasMessages && !response.hasBegun) {
          sendError(this.#reply, statusOf(error), messageFor(error));
          return;
        }
        response.add(encoder.end(statementId, { error: messageFor(error) }));
      }
    }
    response.add(encoder.close());
    const rowsRead = Object.entries(query.rowsRead).map(([source, rows]) => `${source}=${rows}`);
    await response.end({ 'x-lattice-rows-read': rowsRead.join(', ') }, hasFailed && !encoder.hasMessages);
  }

  async #execute(statementId: number, statement: Statement, commit: () => void): Promise<StatementResult> {
    const { clock, engine, limits, authenticator, shared, site } = this.#deps;
    const { database, policy, running, query, pause, isOwn, allowsParts, scope, mayCopy = false } = this.#request;
    let hasSent = false;
    const context: QueryContext = {
      engine,
      database,
      policy,
      nowNs: BigInt(Math.round(clock.wallMs())) * NS_PER_MS,
      limits,
      pause,
      monotonicMs: () => clock.monotonicMs(),
      running,
      query,
      accounts: [...authenticator.directory.users.values()],
      mayCopy,
      isGrafanaPanel: this.#request.isGrafanaPanel,
      ...(scope && scopeFilter(statement, site, scopeViewOf(authenticator.directory, scope))),
      output: {
        begin() {
          if (hasSent) throw new LatticeError('STORE_MEMBER_AWAY', 'a store failed during the query; run it again');
        },
        send: (part) => {
          commit();
          hasSent = true;
          return this.#send(statementId, part, context);
        },
      },
    };
    await yieldTurn(context);
    if (!isReadOnly(statement)) commit();
    const result = await (shared === undefined || isOwn
      ? executeStatement(statement, context)
      : shared.group.execute(statement, context, allowsParts));
    let bytes = 0;
    for (const { values } of result.series ?? []) for (const row of values) bytes += rowBytes(row);
    running.hold(query, bytes);
    if (isReadOnly(statement)) commit();
    await this.#send(statementId, result, context);
    running.hold(query, -bytes);
    return result;
  }

  async #send(statementId: number, part: StatementResult, context: QueryContext): Promise<void> {
    const response = this.#response;
    if (part.messages !== undefined && !response.hasBegun) {
      for (const { text } of part.messages) this.#warnings.add(text);
      this.#reply.header('x-lattice-warning', headerText([...this.#warnings].join('; ')));
    }
    for (const series of part.series ?? []) {
      for (const piece of piecesOf(series)) {
        response.add(this.#request.encoder.rows(statementId, piece, part.timeZone));
        await response.flush();
        await yieldTurn(context);
      }
    }
  }
}

/** Whether a limit ended the query, rather than its client or an operator. */
export function isRefusal(error: unknown): boolean {
  return ['QUERY_LIMIT', 'STORE_BUSY'].includes(codeOf(error) ?? '') && messageOf(error) !== INTERRUPTED;
}

function* piecesOf(series: ResultSeries): Generator<ResultSeries> {
  const { values, name = '', tags = {} } = series;
  // Counts the name and tags toward every row's size, since CSV repeats them in each.
  const startBytes = Object.entries(tags).flat().join().length + name.length;
  let from = 0;
  do {
    let to = from;
    for (let bytes = 0; to < values.length && bytes < PIECE_BYTES; to++)
      bytes += startBytes + rowBytes(values[to] ?? []);
    yield { ...series, values: values.slice(from, to), ...(from > 0 && { isContinued: true }) };
    from = to;
  } while (from < values.length);
}

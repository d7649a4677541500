import { LatticeError } from '../../base/errors/index.ts';
import type { Random } from '../../base/random/index.ts';
import { backoffMs, type Clock, delay } from '../../base/time/index.ts';
import {
  type Account,
  type Call,
  type Operation,
  type Output,
  send,
  urlOf,
} from '../../clients/gateway-client/index.ts';
import { COORDINATION_PATH, REPEATED_HEADER, REQUEST_HEADER, TIMEOUT_HEADER } from '../../operations/coordination.ts';
import { type RequestTimes, RequestWindow } from '../request-window.ts';
import type { CallOptions } from '../types.ts';
import { answerFault, type Fault, transportFault } from './faults.ts';

const TIMEOUT_MS_DEFAULT = 5_000;
/** Time to wait for one gateway before trying the next. */
const ATTEMPT_MS = 2_000;
/** Delay between passes over the gateways: doubles from firstMs to lastMs, and half of each delay is random jitter. */
export const RETRY_BACKOFF = { firstMs: 20, lastMs: 500 } as const;
/** Limit on changes in flight. Must stay below the state machine's deduplication window, `requestsPerClientMax`. */
const REQUESTS_MAX = 48;

export interface HttpTarget extends Pick<Account, 'fetch'> {
  /** The gateways' HTTP API URLs (http://host:port), in failover order. */
  gateways: readonly string[];
  username: string;
  password: string;
}

export interface CallerDeps {
  clock: Clock;
  random: Pick<Random, 'next'>;
}

type Request<Op extends Operation> = Pick<Call<Op>, 'params' | 'query' | 'body'>;

/**
 * Calls operations like callGateways, but keeps trying the gateways until the call's deadline, so that a call outlasts an election.
 * A read is harmless to repeat, and a change whose operation takes an idempotency key is deduplicated by it. Any other change is
 * retried only if it certainly was not applied.
 */
export class GatewaysCaller {
  readonly #target: HttpTarget;
  readonly deps: CallerDeps;
  readonly #closed = new AbortController();
  readonly #window: RequestWindow;
  readonly #client = `http-${crypto.getRandomValues(new Uint8Array(12)).toHex()}`;
  #preferred = 0;

  constructor(target: HttpTarget, deps: CallerDeps) {
    this.#target = target;
    this.deps = deps;
    this.#window = new RequestWindow(REQUESTS_MAX, deps.clock);
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** Aborts the calls in flight. */
  close(): void {
    this.#closed.abort();
  }

  /** `attemptMs` is the time to wait for one gateway. Rejects with the errors documented on Coordinator. */
  async call<Op extends Operation>(
    op: Op,
    request: Request<Op>,
    { timeoutMs = TIMEOUT_MS_DEFAULT, signal, attemptMs = ATTEMPT_MS }: CallOptions & { attemptMs?: number } = {},
  ): Promise<Output<Op, 'response'>> {
    const what = nameOf(op, request);
    if (this.closed.aborted) throw closedError(what);
    if (signal?.aborted) {
      throw new LatticeError('COORDINATION_UNAVAILABLE', `${what} was aborted before it was sent.`);
    }
    if (!op.isDeduplicated) return this.#attempts(op, request, { timeoutMs, signal, attemptMs }, {});
    return this.#window.run({ timeoutMs, signal }, (sequence, leftMs) => {
      const name = { [REQUEST_HEADER]: `${this.#client}/${sequence}` };
      return this.#attempts(op, request, { timeoutMs: leftMs, signal, attemptMs }, name);
    });
  }

  /** Opens a streaming response from the preferred gateway. Rejects with the errors documented on Coordinator. */
  async open<Op extends Operation>(op: Op, request: Request<Op>, signal: AbortSignal): Promise<Response> {
    const { base } = this;
    try {
      const response = await send(this.#target, { http: base }, op, { ...request, timeoutMs: Infinity, signal });
      if (!response.ok) throw answerFault(op, response.status, await response.text(), base);
      return response;
    } catch (cause) {
      const fault = asFault(cause, base);
      if (fault.outcome !== 'refused') this.leave(base);
      throw fault.error;
    }
  }

  get gateways(): readonly string[] {
    return this.#target.gateways;
  }

  /** The gateway that the next request goes to. */
  get base(): string {
    return this.gateways[this.#preferred] as string;
  }

  /** Prefers the gateway after `base`. Fails over only once when several concurrent calls to the same gateway fail. */
  leave(base: string): void {
    if (this.base === base) this.#preferred = (this.#preferred + 1) % this.gateways.length;
  }

  async #attempts<Op extends Operation>(
    op: Op,
    request: Request<Op>,
    { timeoutMs, signal, attemptMs }: RequestTimes & { attemptMs: number },
    headers: Record<string, string>,
  ): Promise<Output<Op, 'response'>> {
    const { clock, random } = this.deps;
    const [what, isOnce] = [nameOf(op, request), !op.isIdempotent && !op.isDeduplicated];
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    const abandoned = AbortSignal.any([this.closed, ...(signal === undefined ? [] : [signal])]);
    let mayBeDone = false;
    const tooOld = new Set<string>();
    for (let attempt = 0; ; attempt++) {
      const { base } = this;
      const leftMs = Math.max(1, deadlineMs - clock.monotonicMs());
      const late = new AbortController();
      // A non-idempotent request cannot fail over, so it gets all the remaining time.
      const waitedMs = isOnce ? leftMs : Math.min(leftMs, attemptMs);
      const timer = clock.setTimer(waitedMs, () =>
        late.abort(new Error(`no response within ${Math.round(waitedMs)} ms`)),
      );
      let fault: Fault;
      try {
        const response = await send(this.#target, { http: base }, op, {
          ...request,
          headers: {
            ...headers,
            [TIMEOUT_HEADER]: String(Math.ceil(leftMs)),
            ...(mayBeDone ? { [REPEATED_HEADER]: 'true' } : {}),
          },
          timeoutMs: Infinity,
          signal: AbortSignal.any([late.signal, abandoned]),
        });
        const text = await response.text();
        if (!response.ok) throw answerFault(op, response.status, text, base);
        const data = text === '' ? undefined : JSON.parse(text);
        // A browser's operations have no schemas.
        const answer = op.response?.safeParse(data) ?? { success: true, data };
        if (answer.success) return answer.data as Output<Op, 'response'>;
        throw answerFault(op, response.status, '', base);
      } catch (cause) {
        fault = asFault(cause, base);
      } finally {
        timer.cancel();
      }
      mayBeDone ||= fault.outcome === 'unknown' && !op.isIdempotent;
      if (abandoned.aborted) throw new LatticeError('COORDINATION_TIMEOUT', `${what} was aborted in flight.`);
      if (fault.outcome === 'refused') throw fault.error;
      if (fault.error.code === 'VERSION_MISMATCH') tooOld.add(base);
      if (!mayBeDone && this.#target.gateways.every((each) => tooOld.has(each))) throw fault.error;
      if (fault.outcome === 'unknown' && isOnce) throw unknownError(what, fault);
      this.leave(base);
      const round = Math.floor(attempt / this.#target.gateways.length);
      const waitMs = (attempt + 1) % this.#target.gateways.length === 0 ? backoffMs(round, random, RETRY_BACKOFF) : 0;
      if (clock.monotonicMs() + waitMs >= deadlineMs) {
        throw mayBeDone || fault.outcome === 'unknown' ? unknownError(what, fault) : fault.error;
      }
      if (waitMs > 0) await delay(clock, waitMs, abandoned);
    }
  }
}

const nameOf = (op: Operation, { params = {} }: { params?: object }): string =>
  `${op.method} ${urlOf(op, { params }).replace(`${COORDINATION_PATH}/`, '')}`;

export function closedError(what: string): LatticeError {
  return new LatticeError('COORDINATION_UNAVAILABLE', `${what}: the client is closed.`);
}

function asFault(cause: unknown, base: string): Fault {
  if (cause instanceof LatticeError && cause.code === 'VERSION_MISMATCH') return { outcome: 'undone', error: cause };
  return isFault(cause) ? cause : transportFault(cause, base);
}

function isFault(value: unknown): value is Fault {
  return typeof value === 'object' && value !== null && 'outcome' in value;
}

function unknownError(what: string, { error }: Fault): LatticeError {
  if (error.code === 'COORDINATION_TIMEOUT') return error;
  return new LatticeError('COORDINATION_TIMEOUT', `${what}: ${error.message}`, { cause: error });
}

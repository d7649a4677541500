import {
  basicAuthHeader,
  DELEGATION_HEADER,
  type Delegation,
  type KeySource,
  signDelegation,
} from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { answerOf, gatewayRequest, lost } from '../../../core/gateway-client/index.ts';

const PROBE_TIMEOUT_MS = 2_000;
/** Longer than a method call and its audit entry may take. */
const REQUEST_TIMEOUT_MS = 90_000;

export interface UserRequest {
  user: Delegation;
  method: string;
  /** Path and query, as `URL` normalizes them. */
  url: string;
  /** JSON. */
  body?: Buffer | string | undefined;
  /** The id of the only gateway to ask. */
  gateway?: string | undefined;
  signal?: AbortSignal;
}

export interface GatewayClientOptions {
  gateways: readonly { id: string; http: string }[];
  keys: KeySource;
  /** Of the account `console`. */
  password: string;
}

/** Sends requests to a reachable gateway on behalf of a user. */
export class GatewayClient {
  readonly #options: GatewayClientOptions;
  /** Staying with one gateway lets a page read its own changes. */
  #preferred = 0;

  constructor(options: GatewayClientOptions) {
    this.#options = options;
  }

  /** A change is sent at most once. Rejects with USAGE, UNREACHABLE, or COORDINATION_TIMEOUT if it may have been made. */
  async send(request: UserRequest): Promise<Response> {
    const { gateways } = this.#options;
    const inTurn = [...gateways.slice(this.#preferred), ...gateways.slice(0, this.#preferred)];
    const candidates = inTurn.filter(({ id }) => id === (request.gateway ?? id));
    if (request.gateway !== undefined && candidates.length === 0) {
      throw new LatticeError('USAGE', `There is no gateway named ${JSON.stringify(request.gateway)}.`);
    }
    const isChange = request.method !== 'GET';
    for (const gateway of candidates) {
      if (!(await responds(gateway.http))) continue;
      const isLast = isChange || gateway === candidates.at(-1);
      const response = await this.#sendTo(gateway.http, request).catch((cause: unknown) => {
        if (isLast) throw lost(gateway.http, isChange, cause);
      });
      // 503: this gateway is cut off from the quorum, and the next may not be.
      const isUsable = response !== undefined && response.status !== 503;
      if (request.gateway === undefined)
        this.#preferred = (gateways.indexOf(gateway) + (isUsable ? 0 : 1)) % gateways.length;
      if (response !== undefined && (isUsable || isLast)) return response;
      await response?.body?.cancel();
    }
    throw new LatticeError(
      'UNREACHABLE',
      `${request.gateway ?? 'No gateway'} ${request.gateway ? 'is offline' : 'is available'}.`,
    );
  }

  /** GETs JSON with the console's own read-only rights. Rejects as `send` does, and with the gateway's error. */
  async read(url: string): Promise<unknown> {
    const user = { username: 'console', role: 'reader', isLocal: false } as const;
    return answerOf(await this.send({ user, method: 'GET', url }), false);
  }

  #sendTo(http: string, { user, method, url, body, signal }: UserRequest): Promise<Response> {
    const { keys, password } = this.#options;
    const timeout = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    return fetch(new URL(http).origin + url, {
      method,
      headers: {
        authorization: basicAuthHeader('console', password),
        [DELEGATION_HEADER]: signDelegation(keys, user, { method, url }),
        ...(body?.length && { 'content-type': 'application/json' }),
      },
      body: body?.length ? body.toString() : null,
      redirect: 'error',
      signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
    });
  }
}

/** Asked first, because a change that gets no response cannot be repeated elsewhere. */
async function responds(http: string): Promise<boolean> {
  try {
    await (await gatewayRequest(new URL('/health', http), { timeoutMs: PROBE_TIMEOUT_MS })).arrayBuffer();
    return true;
  } catch {
    return false;
  }
}

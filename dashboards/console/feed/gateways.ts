import {
  DELEGATION_HEADER,
  type Delegation,
  type KeySource,
  type Scope,
  signDelegation,
} from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import {
  type Call,
  checkVersion,
  gatewayRequest,
  type Operation,
  type Output,
  readResponse,
  tryGateways,
  urlOf,
} from '../../../core/clients/gateway-client/index.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import { OPERATIONS } from '../../../core/operations/index.ts';

const PROBE_TIMEOUT_MS = 2_000;
/** Longer than a method call and its audit entry may take. */
const REQUEST_TIMEOUT_MS = 90_000;

export interface UserRequest {
  user: Delegation;
  method: string;
  /** Path and query, as `URL` normalizes them. */
  url: string;
  body?: Buffer | string | undefined;
  /** The id of the only gateway to ask. */
  gateway?: string | undefined;
  signal?: AbortSignal;
}

type UserCall<Op extends Operation> = Pick<Call<Op>, 'params' | 'query' | 'body' | 'signal'> & { user?: Delegation };

export interface GatewayClientOptions {
  gateways: readonly { id: string; http: string }[];
  keys: KeySource;
  password: string;
}

export class GatewayClient {
  readonly #options: GatewayClientOptions;

  constructor(options: GatewayClientOptions) {
    this.#options = options;
  }

  /** A change is sent at most once. Rejects with USAGE, UNREACHABLE, or COORDINATION_TIMEOUT if it may have been made. */
  async send(request: UserRequest): Promise<Response> {
    const { gateways } = this.#options;
    const candidates = request.gateway === undefined ? gateways : gateways.filter(({ id }) => id === request.gateway);
    if (request.gateway !== undefined && candidates.length === 0) {
      throw new LatticeError('USAGE', `There is no gateway named ${JSON.stringify(request.gateway)}.`);
    }
    let unavailable: Response | undefined;
    return tryGateways(candidates, request.method === 'GET', async ({ http }) => {
      if (!(await responds(http))) return undefined;
      const response = await this.#sendTo(http, request);
      if (response.status !== 503) return response;
      // Tries the next gateway after a 503: this one is cut off from the quorum, but the next may not be.
      unavailable = new Response(await response.arrayBuffer(), response);
      throw new LatticeError('UNREACHABLE', `${http} is unavailable.`);
    }).catch((error: unknown) => unavailable ?? Promise.reject(error));
  }

  /**
   * Calls a gateway operation as `call.user`, or else as the read-only user `console`, limited to the devices in `scope`. Resolves with the
   * raw response, even for an HTTP error status. Rejects if no gateway responds, or admits the console.
   */
  async open<Op extends Operation>(op: Op, call: UserCall<Op> = {}, scope?: Scope): Promise<Response> {
    const { user = { username: 'console', role: 'reader', isLocal: false, scope } } = call;
    const response = await this.send({
      ...call,
      user,
      method: op.method,
      url: urlOf(op, call),
      body: JSON.stringify(call.body),
    });
    if (response.status !== 401 || call.user) return response;
    await response.body?.cancel();
    // Passed on as it is, the refusal would tell a page that its own session has ended.
    throw new LatticeError('COORDINATION_UNAVAILABLE', "A gateway refused the console's login.");
  }

  /** Like `open`, but checks and returns the JSON response. Also rejects with the gateway's error. */
  async read<Op extends Operation>(op: Op, call?: UserCall<Op>, scope?: Scope): Promise<Output<Op, 'response'>> {
    const body = await readResponse(await this.open(op, call, scope));
    return (op.response ? op.response.parse(body) : body) as Output<Op, 'response'>;
  }

  #sendTo(http: string, { user, method, url, body, signal }: UserRequest): Promise<Response> {
    const { keys, password } = this.#options;
    const op = OPERATIONS.find(({ name }) => name === `${method} ${url.split('?')[0]}`);
    return gatewayRequest(new URL(http).origin + url, {
      account: { username: 'console', password },
      method,
      headers: {
        [DELEGATION_HEADER]: signDelegation(keys, user, { method, url }),
        ...(body?.length && { 'content-type': 'application/json' }),
      },
      body: body?.length ? Buffer.from(body) : undefined,
      redirect: 'error',
      timeoutMs: Math.max(op?.timeoutMs ?? 0, REQUEST_TIMEOUT_MS),
      signal,
    });
  }
}

/** Probes the gateway first, because a change that gets no response cannot be retried elsewhere. Rejects with VERSION_MISMATCH. */
async function responds(http: string): Promise<boolean> {
  let response: Response;
  try {
    response = await gatewayRequest(new URL(GATEWAY.health.path, http), { timeoutMs: PROBE_TIMEOUT_MS });
    await response.arrayBuffer();
  } catch {
    return false;
  }
  checkVersion(response);
  return true;
}

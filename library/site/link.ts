import { codeOf, LatticeError } from '../../core/base/errors/index.ts';
import {
  type Account,
  type Call,
  type Fetch,
  findAtGateways,
  gatewayRequest,
  type Operation,
  type Output,
  openAtGateways,
  passOver,
  prefer,
  urlOf,
} from '../../core/clients/gateway-client/index.ts';

/** How long a request waits before its gateway is checked, and then how long the check waits. */
const HANG_MS = 2_000;

/** A login and the gateways that accept it. Every part of a site's client makes its requests through one of these. */
export class Link {
  readonly account: Account;
  /** The site's name, as in its topics and routes. */
  readonly site: string;
  readonly #closed = new AbortController();
  readonly #held = new Set<() => unknown>();
  readonly #checks = new Map<object, Promise<boolean>>();
  #closing: Promise<void> | undefined;

  constructor(account: Account, site: string) {
    this.account = account;
    this.site = site;
  }

  /** Aborts once the client has closed. */
  get signal(): AbortSignal {
    return this.#closed.signal;
  }

  /** Tries each gateway once. Rejects with a LatticeError, or with the reason of the call's signal. */
  async call<Op extends Operation>(op: Op, call: Call<Op> = {}): Promise<Output<Op, 'response'>> {
    const found = await this.find(op, call);
    if (found === undefined) throw new LatticeError('NOT_FOUND', `${op.method} ${urlOf(op, call)} found nothing.`);
    return found;
  }

  /** Like `call`, but resolves with undefined for NOT_FOUND. */
  find<Op extends Operation>(op: Op, call: Call<Op> = {}): Promise<Output<Op, 'response'> | undefined> {
    return this.#send(op, call, (each) => findAtGateways(this.#watching(op.method === 'GET'), op, each));
  }

  /** Like `call`, for a response that is read as a stream. */
  open<Op extends Operation>(op: Op, call: Call<Op> = {}): Promise<Response> {
    return this.#send(op, call, (each) => openAtGateways(this.#watching(op.isIdempotent), op, each));
  }

  /** Has `close` await `release`, which can still make requests. Returns a function that withdraws it. */
  onClose(release: () => unknown): () => void {
    this.#held.add(release);
    return () => this.#held.delete(release);
  }

  close(): Promise<void> {
    this.#closing ??= Promise.allSettled([...this.#held].map(async (release) => release())).then(() =>
      this.#closed.abort(new LatticeError('USAGE', 'The client is closed.', { remedy: 'Call `openSite` again.' })),
    );
    return this.#closing;
  }

  /**
   * The account, with a check of each gateway that is slow to respond, since a paused node accepts connections as a busy one does.
   * A read then moves on. A change waits, because the node may still make it.
   */
  #watching(isRead: boolean): Account {
    const { gateways, fetch = globalThis.fetch } = this.account;
    if (gateways.length === 1) return this.account;
    const watched: Fetch = async (url, init) => {
      const hung = new AbortController();
      let isWaiting = true;
      const check = async (): Promise<void> => {
        const gateway = gateways.find(({ http }) => String(url).startsWith(http.replace(/\/?$/, '/')));
        const hangs = gateway && (await this.#checks.getOrInsertComputed(gateway, () => this.#leaveIfHung(gateway)));
        if (hangs && isRead && isWaiting) hung.abort(new Error('it hangs'));
      };
      const timer = setTimeout(check, HANG_MS);
      try {
        return await fetch(url, { ...init, signal: AbortSignal.any([hung.signal, init.signal ?? this.signal]) });
      } catch (error) {
        // A caller whose deadlines are shorter than the timer must also get away from a hung node.
        if (init.signal?.aborted) void check();
        throw error;
      } finally {
        isWaiting = false;
        clearTimeout(timer);
      }
    };
    return { ...this.account, fetch: watched };
  }

  /** If `gateway` does not respond and another does, makes later requests start at that one, and resolves with true. */
  async #leaveIfHung(gateway: Account['gateways'][number]): Promise<boolean> {
    const { gateways, fetch } = this.account;
    const ping = async (each: typeof gateway) => {
      const request = { timeoutMs: HANG_MS, signal: this.signal, fetch };
      await (await gatewayRequest(each.http.replace(/\/?$/, '/health'), request)).arrayBuffer();
      return each;
    };
    const responding = await ping(gateway)
      .catch(() => Promise.any(gateways.filter((each) => each !== gateway).map(ping)))
      .catch(() => gateway);
    this.#checks.delete(gateway);
    if (responding !== gateway) prefer(gateways, responding);
    return responding !== gateway;
  }

  async #send<Op extends Operation, T>(op: Op, call: Call<Op>, send: (call: Call<Op>) => Promise<T>): Promise<T> {
    const signal = AbortSignal.any([this.signal, ...(call.signal ? [call.signal] : [])]);
    // A gateway refuses a page's POST unless it is JSON.
    const sent = { ...call, signal, ...(op.method === 'POST' && { body: call.body ?? {} }) } as Call<Op>;
    for (let left = this.account.gateways.length - 1; ; left--) {
      signal.throwIfAborted();
      try {
        return await send(sent);
      } catch (error) {
        signal.throwIfAborted();
        // The gateway may be cut off from the quorum, or another server may have its address.
        const code = codeOf(error);
        if (call.at || (code !== 'COORDINATION_UNAVAILABLE' && code !== 'CERTIFICATE_INVALID')) throw error;
        passOver(this.account.gateways);
        if (left === 0 || !(op.isIdempotent || code === 'CERTIFICATE_INVALID')) throw error;
      }
    }
  }
}

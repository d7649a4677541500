import { codeOf, LatticeError } from '../../core/base/errors/index.ts';
import {
  type Account,
  type Call,
  findAtGateways,
  type Operation,
  type Output,
  openAtGateways,
  passOver,
  urlOf,
} from '../../core/clients/gateway-client/index.ts';

/** A login and the gateways that accept it. Every part of a site's client makes its requests through one of these. */
export class Link {
  readonly account: Account;
  /** The site's name, as in its topics and routes. */
  readonly site: string;
  readonly #closed = new AbortController();
  readonly #held = new Set<() => unknown>();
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
    return this.#send(op, call, (each) => findAtGateways(this.account, op, each));
  }

  /** Like `call`, for a response that is read as a stream. */
  open<Op extends Operation>(op: Op, call: Call<Op> = {}): Promise<Response> {
    return this.#send(op, call, (each) => openAtGateways(this.account, op, each));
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

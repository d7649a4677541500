import { LatticeError } from '../../core/base/errors/index.ts';
import {
  type Account,
  type Call,
  callGateways,
  findAtGateways,
  type Operation,
  type Output,
  openAtGateways,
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
  call<Op extends Operation>(op: Op, call: Call<Op> = {}): Promise<Output<Op, 'response'>> {
    return this.#send(call, (each) => callGateways(this.account, op, each));
  }

  /** Like `call`, but resolves with undefined for NOT_FOUND. */
  find<Op extends Operation>(op: Op, call: Call<Op> = {}): Promise<Output<Op, 'response'> | undefined> {
    return this.#send(call, (each) => findAtGateways(this.account, op, each));
  }

  /** Like `call`, for a response that is read as a stream. */
  open<Op extends Operation>(op: Op, call: Call<Op> = {}): Promise<Response> {
    return this.#send(call, (each) => openAtGateways(this.account, op, each));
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

  async #send<Op extends Operation, T>(call: Call<Op>, send: (call: Call<Op>) => Promise<T>): Promise<T> {
    const signal = AbortSignal.any([this.signal, ...(call.signal ? [call.signal] : [])]);
    signal.throwIfAborted();
    try {
      return await send({ ...call, signal });
    } catch (error) {
      signal.throwIfAborted();
      throw error;
    }
  }
}

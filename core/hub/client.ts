import { LatticeError, messageOf } from '../base/errors/index.ts';
import type { Clock } from '../base/time/index.ts';
import { type Channel, KeyPair } from './cipher.ts';
import { Connection } from './connection.ts';
import { packSections, unpackResults } from './envelope.ts';
import { greet, HEADER_BYTES, REQUEST, SESSION_GONE, TICKET_BYTES } from './handshake.ts';
import type { Section } from './sections.ts';
import type { Credential } from './token.ts';

const ENROL_TIMEOUT_MS = 12_000;
const REASONS: Record<number, string> = {
  400: 'the hub could not read the request, and may need an upgrade',
  403: 'access was denied, or another hub is at this address',
  410: 'the session was lost; a load balancer must keep a site on one node',
  413: 'the request is too large for the hub or its proxy',
  426: 'the hub requires TLS, so invite this site again with an https:// address',
  429: 'the hub is busy',
  503: 'the hub is not ready',
};

/** A node's client of its hub. It takes one call at a time. */
export class HubClient {
  readonly #credential: Credential;
  readonly #node: string;
  readonly #own: KeyPair;
  /** One connection for each of the hub's URLs. Requests use the first. */
  readonly #connections: Connection[];
  readonly #closing = new AbortController();
  #session: (Channel & { ticket: Uint8Array; counter: number }) | undefined;

  constructor(credential: Credential, { node, clock }: { node: string; clock: Clock }) {
    this.#credential = credential;
    this.#node = node;
    this.#own = new KeyPair(Buffer.from(credential.privateKey, 'base64url'));
    this.#connections = credential.urls.map((url) => new Connection(url, clock));
  }

  /**
   * Registers this site with the hub, by presenting its credential at the first URL that works. Safe to repeat. Throws HUB_UNREACHABLE,
   * HUB_REFUSED or HUB_REVOKED.
   */
  async enrol(): Promise<void> {
    const errors: LatticeError[] = [];
    while (errors.length < this.#connections.length) {
      try {
        return void (await this.#attempt(() => this.#greet(ENROL_TIMEOUT_MS)));
      } catch (error) {
        errors.push(error as LatticeError);
      }
    }
    const refusal = errors.find(({ code }) => code !== 'HUB_UNREACHABLE');
    throw refusal ?? new LatticeError('HUB_UNREACHABLE', errors.map(messageOf).join(' '));
  }

  /**
   * Sends several messages (`sections`) in one request, and resolves with the hub's acknowledgement or error for each. If the request as a
   * whole fails, the promise rejects, and the next call tries the hub's next URL.
   */
  send(sections: readonly Section[], timeoutMs = 60_000): Promise<(Uint8Array | LatticeError)[]> {
    const exchange = async (): Promise<(Uint8Array | LatticeError)[]> => {
      const isNew = this.#session === undefined;
      const session = this.#session ?? (await this.#greet(timeoutMs));
      const plain = packSections(sections);
      const counter = ++session.counter;
      const header = Buffer.concat([Buffer.of(REQUEST.sections), session.ticket], HEADER_BYTES);
      header.writeUInt32BE(counter, 1 + TICKET_BYTES);
      const response = await this.#post(Buffer.concat([header, session.encrypt(counter, plain)]), timeoutMs);
      if (response.status === SESSION_GONE && !isNew) {
        this.#session = undefined;
        return exchange();
      }
      const results = unpackResults(verified(response, (body) => session.decrypt(counter, body)));
      if (results.length !== sections.length) throw new Error('the response is incomplete');
      return results;
    };
    return this.#attempt(exchange);
  }

  /** Uses the next URL from now on. */
  failOver(): void {
    if (this.#connections.length === 1) return;
    const failed = this.#connections.shift() as Connection;
    failed.close();
    this.#connections.push(failed);
    this.#session = undefined;
  }

  /** Also aborts a request in flight. */
  close(): void {
    this.#closing.abort();
    for (const connection of this.#connections) connection.close();
  }

  async #attempt<T>(work: () => Promise<T>): Promise<T> {
    const connection = this.#connections[0] as Connection;
    try {
      return await work();
    } catch (cause) {
      if (!connection.wasStale) this.failOver();
      if (cause instanceof LatticeError) throw cause;
      const reason = messageOf(cause instanceof AggregateError ? cause.errors[0] : cause);
      throw new LatticeError('HUB_UNREACHABLE', `Cannot reach the hub at ${connection.url}: ${reason}.`, { cause });
    }
  }

  async #greet(timeoutMs: number) {
    const { name, id, secret, hubKey } = this.#credential;
    const greeting = greet(this.#own, Buffer.from(hubKey, 'base64url'), { name, id, secret, node: this.#node });
    const { channel, plain } = verified(await this.#post(greeting.request, timeoutMs), greeting.finish);
    const [ticket] = unpackResults(plain);
    if (!(ticket instanceof Uint8Array)) throw ticket;
    this.#session = { ...channel, ticket, counter: 0 };
    return this.#session;
  }

  #post(body: Buffer, timeoutMs: number) {
    return (this.#connections[0] as Connection).post(body, timeoutMs, this.#closing.signal);
  }
}

function verified<T>({ status, body }: { status: number; body: Buffer }, open: (body: Buffer) => T): T {
  if (status !== 200) throw new Error(`${REASONS[status] ?? 'no hub responded'} (HTTP ${status})`);
  try {
    return open(body);
  } catch {
    throw new Error('the response is not from the hub that invited this site');
  }
}

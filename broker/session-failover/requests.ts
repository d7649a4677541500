import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { waitAtMost } from '../../core/base/time/index.ts';
import type { RejoinParts } from './parts.ts';

const RETRY_MS = 250;
const RETRIES_MAX = 8;
/** JSON escapes a character in up to 6 bytes, and a datagram holds 256 KiB. */
const PAGE_CHARS = 40_000;
/** Responses kept for paging and retries. An evicted one is computed again, from its first page. */
const KEPT_MAX = 256;

const requestSchema = z.object({ id: z.number(), at: z.number(), name: z.string(), args: z.unknown() });
/** Without `page`, the peer is still working. */
const responseSchema = z.object({ id: z.number(), at: z.number(), page: z.string().optional() });

/** Calls a function on a peer, over datagrams. Calls may be repeated, so they must be idempotent. */
export class Requests {
  readonly #parts: RejoinParts;
  readonly #kind: string;
  readonly #handlers = new Map<string, (args: unknown, from: string) => Promise<unknown>>();
  readonly #kept = new Map<string, { text?: string }>();
  readonly #waiting = new Map<number, (response: z.infer<typeof responseSchema>) => void>();

  /** `kind` names the datagrams. `accepts` limits the brokers that may call. */
  constructor(parts: RejoinParts, kind: string, accepts: (from: string) => boolean = () => true) {
    const { federation } = parts;
    this.#parts = parts;
    this.#kind = kind;
    federation.onDatagram(kind, (from, body) => {
      const request = tryParseJson(body, requestSchema);
      if (request !== undefined && accepts(from)) void this.#respond(from, request);
    });
    federation.onDatagram(`${kind}-answer`, (_, body) => {
      const response = tryParseJson(body, responseSchema);
      if (response !== undefined) this.#waiting.get(response.id)?.(response);
    });
  }

  /** Serves `handler`, and returns the function that calls it on any broker. That rejects with UNREACHABLE. */
  define<A, R>(
    name: string,
    schema: z.ZodType<A>,
    handler: (args: A, from: string) => Promise<R>,
  ): (to: string, args: A) => Promise<R> {
    this.#handlers.set(name, async (args, from) => handler(schema.parse(args), from));
    return (to, args) => (to === this.#parts.federation.brokerId ? handler(args, to) : this.#call(to, name, args));
  }

  async #call<R>(to: string, name: string, args: unknown): Promise<R> {
    const { federation, clock, random, stopped } = this.#parts;
    const id = random.next();
    let text = '';
    let isComplete = false;
    for (let retries = 0; !isComplete && retries < RETRIES_MAX && !stopped.aborted; retries++) {
      const paged = Promise.withResolvers<void>();
      this.#waiting.set(id, ({ at, page }) => {
        retries = 0;
        if (page === undefined || at !== text.length) return;
        text += page;
        isComplete = page.length < PAGE_CHARS;
        paged.resolve();
      });
      federation.send(to, this.#kind, Buffer.from(JSON.stringify({ id, at: text.length, name, args })));
      await waitAtMost(clock, RETRY_MS, paged.promise);
    }
    this.#waiting.delete(id);
    const { result, error } = isComplete ? JSON.parse(text) : { result: undefined, error: 'no response' };
    if (error !== undefined) throw new LatticeError('UNREACHABLE', `${to}: ${error}`);
    return result;
  }

  async #respond(from: string, { id, at, name, args }: z.infer<typeof requestSchema>): Promise<void> {
    const key = `${from} ${id}`;
    const isNew = !this.#kept.has(key);
    const kept = this.#kept.get(key) ?? {};
    if (isNew) {
      if (at > 0) return;
      this.#kept.set(key, kept);
      if (this.#kept.size > KEPT_MAX) this.#kept.delete(this.#kept.keys().next().value as string);
      const outcome = await this.#handlers
        .get(name)?.(args, from)
        .then(
          (result) => ({ result }),
          (error: unknown) => ({ error: messageOf(error) }),
        );
      kept.text = JSON.stringify(outcome ?? { error: `unknown request ${name}` });
    }
    const page = kept.text?.slice(at, at + PAGE_CHARS);
    if (page !== undefined && page.length < PAGE_CHARS) this.#kept.delete(key);
    this.#parts.federation.send(from, `${this.#kind}-answer`, Buffer.from(JSON.stringify({ id, at, page })));
  }
}

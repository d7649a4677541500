import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import {
  CHANGES_PATH,
  type ChangesRequest,
  HttpClient,
  outputOf,
  type StoreConfig,
} from '../../../core/clients/store-client/index.ts';

const TIMEOUT_MS = 5_000;
/** A store that has failed is left out for this long, so that a frozen one does not delay every batch. */
const REST_MS = 15_000;

export type Member = { http: HttpClient; restsUntilMs: number };
type Request<Each = ChangesRequest> = Each extends unknown ? Omit<Each, 'database'> : never;

/** Each of the site's embedded stores on its own. */
export class Stores {
  readonly all: readonly Member[];
  readonly #database: string;
  readonly #clock: Clock;

  /** Throws USAGE for an external store. */
  constructor(store: StoreConfig, clock: Clock) {
    if (!outputOf(store).isEmbedded) {
      const detail = `Consumers need the embedded store, since ${outputOf(store).title} does not record what has changed.`;
      throw new LatticeError('USAGE', detail, {
        remedy: 'Use `subscribe` for live readings, and `history` for the past.',
      });
    }
    this.#database = store.database;
    this.#clock = clock;
    this.all = (store.group?.members ?? [store]).map(({ url }) => ({
      http: new HttpClient({ ...store, url, timeoutMs: TIMEOUT_MS }, { clock }),
      restsUntilMs: 0,
    }));
  }

  /** The responses of those that respond. Equal responses are one object. Rejects with STORE_UNREACHABLE if there is none. */
  async ask<T>(request: Request, members = this.all): Promise<Map<Member, T>> {
    const body = JSON.stringify({ ...request, database: this.#database });
    const rested = members.filter(({ restsUntilMs }) => restsUntilMs <= this.#clock.monotonicMs());
    const [responses, parsed] = [new Map<Member, T>(), [] as [text: string, value: T][]];
    let fault: unknown;
    const askOne = async (member: Member): Promise<void> => {
      try {
        const { status, body: text } = await member.http.send({ method: 'POST', path: CHANGES_PATH, body });
        if (status !== 200) throw new Error(`The store returned HTTP ${status}.`);
        const known = parsed.find(([other]) => other === text) ?? parsed[parsed.push([text, JSON.parse(text)]) - 1];
        responses.set(member, known![1]);
        member.restsUntilMs = 0;
      } catch (error) {
        member.restsUntilMs = this.#clock.monotonicMs() + REST_MS;
        fault = error;
      }
    };
    await Promise.all((rested.length > 0 ? rested : members).map(askOne));
    if (responses.size === 0) throw new LatticeError('STORE_UNREACHABLE', messageOf(fault));
    return responses;
  }

  close(): void {
    for (const { http } of this.all) http.close();
  }
}

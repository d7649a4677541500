import { encodeMoved, type MovedDelivery, pagesOf, type SessionImage } from '../persistence/state/index.ts';
import type { MoveAnswer, MoveRequest, MoveStep } from './move-protocol.ts';
import { PAGE_BYTES } from './move-protocol.ts';

/** A kept session, as the broker that gives it away sees it. */
export interface GivenSession {
  image: SessionImage;
  /** In flight first, in the order sent, then queued, in the order of arrival; at the time of the call. */
  deliveries: () => MovedDelivery[];
}

export interface SessionExporterOptions {
  sessionOf: (clientId: string) => GivenSession | undefined;
  /** Sees to it that what the session holds changes no more but by new messages; false while that is not so yet. */
  makeStill: (clientId: string) => boolean;
  /** Whether no claim is known that is greater than the asker's. */
  isCurrent: (clientId: string, stampMs: number, broker: string) => boolean;
  /** Takes deliveries out of the session, by their identities; resolves once that is durable. */
  forget: (clientId: string, identities: ReadonlySet<string>) => Promise<void>;
  /** Ends the session; resolves once that is durable. */
  end: (clientId: string) => Promise<void>;
}

interface Transfer {
  /** The broker that takes the session, and its claim. */
  asker: string;
  run: number;
  page: number;
  isLast: boolean;
  body: Buffer;
  /** The page behind the one at hand, made ahead so that the last is known to be the last. */
  ahead: Buffer | undefined;
  pages: Iterator<Buffer>;
  /** Identities of what is in the pages. */
  given: Set<string>;
}

/** Transfers that are under way at a time; one more makes the one that was idle for longest begin again. */
const TRANSFERS_MAX = 1_024;
const NOTHING: Buffer = Buffer.alloc(0);

/** Hands kept sessions out, page by page. What was handed out stays until the asker says that it has all of it. */
export class SessionExporter {
  readonly #options: SessionExporterOptions;
  /** By client id: only the greatest claim may take a session, and what was made for a lesser one is of no use. */
  readonly #transfers = new Map<string, Transfer>();

  constructor(options: SessionExporterOptions) {
    this.#options = options;
  }

  async answer(from: string, request: MoveRequest): Promise<MoveAnswer> {
    const { clientId, stampMs, step, run } = request;
    const reply = (status: MoveAnswer['status'], isLast = true, body = NOTHING): MoveAnswer => {
      return { ...request, status, isLast, body };
    };
    const asker = `${from} ${stampMs}`;
    const session = this.#options.sessionOf(clientId);
    if (session === undefined) return reply('gone');
    if (!this.#options.isCurrent(clientId, stampMs, from)) return reply('stale');
    if (!this.#options.makeStill(clientId)) return reply('busy');
    if (step === 'confirm') {
      const transfer = this.#transferTo(asker, clientId);
      // After a restart it is not known what that was; it goes out again as the rest.
      if (transfer?.run === run && transfer.isLast) await this.#options.forget(clientId, transfer.given);
      return reply('ok');
    }
    if (step === 'end') {
      this.#transfers.delete(clientId);
      await this.#options.end(clientId);
      return reply('ok');
    }
    const transfer = this.#pageFor(asker, session, request);
    if (transfer === undefined) return reply('restart');
    return reply('ok', transfer.isLast, transfer.body);
  }

  /** Moved on to the page asked for; undefined when that is neither the one at hand nor the next nor the first of a new run. */
  #pageFor(asker: string, session: GivenSession, { clientId, step, run, page }: MoveRequest): Transfer | undefined {
    let transfer = this.#transferTo(asker, clientId);
    if (page === 0 && (transfer === undefined || transfer.run < run)) transfer = this.#begin(asker, session, step, run);
    if (transfer?.run !== run) return undefined;
    if (transfer.page + 1 === page && !transfer.isLast) turnPage(transfer);
    if (transfer.page !== page) return undefined;
    this.#transfers.delete(clientId);
    this.#transfers.set(clientId, transfer);
    if (this.#transfers.size > TRANSFERS_MAX) {
      const [idle] = this.#transfers.keys();
      if (idle !== undefined) this.#transfers.delete(idle);
    }
    return transfer;
  }

  #transferTo(asker: string, clientId: string): Transfer | undefined {
    const transfer = this.#transfers.get(clientId);
    return transfer?.asker === asker ? transfer : undefined;
  }

  #begin(asker: string, session: GivenSession, step: MoveStep, run: number): Transfer {
    const given = new Set<string>();
    const pieces =
      step === 'session' ? [Buffer.from(JSON.stringify(session.image))] : encodeAll(session.deliveries(), given);
    const pages = pagesOf(pieces, PAGE_BYTES);
    const ahead = pages.next().value as Buffer | undefined;
    const transfer: Transfer = { asker, run, page: -1, isLast: false, body: NOTHING, ahead, pages, given };
    turnPage(transfer);
    return transfer;
  }
}

function turnPage(transfer: Transfer): void {
  transfer.page += 1;
  transfer.body = transfer.ahead ?? NOTHING;
  transfer.ahead = transfer.pages.next().value as Buffer | undefined;
  transfer.isLast = transfer.ahead === undefined;
}

function* encodeAll(deliveries: readonly MovedDelivery[], given: Set<string>): Generator<Buffer> {
  for (const delivery of deliveries) {
    given.add(delivery.identity);
    yield encodeMoved(delivery);
  }
}

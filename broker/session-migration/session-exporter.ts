import { encodeMoved, type MovedDelivery, pagesOf, type SessionImage } from '../persistence/state/index.ts';
import type { MoveAnswer, MoveRequest, MoveStep } from './move-protocol.ts';
import { PAGE_BYTES } from './move-protocol.ts';

export interface ExportedSession {
  image: SessionImage;
  /** A snapshot: in flight in send order, then queued in arrival order. */
  deliveries: () => MovedDelivery[];
}

export interface SessionExporterOptions {
  sessionOf: (clientId: string) => ExportedSession | undefined;
  /** Quiesces the session, so that only new messages change it. False until that is achieved. */
  quiesce: (clientId: string) => boolean;
  /** Whether no claim newer than the requester's is known. */
  isCurrent: (clientId: string, stampMs: number, broker: string) => boolean;
  /** Durably removes deliveries by identity. */
  forget: (clientId: string, identities: ReadonlySet<string>) => Promise<void>;
  /** Whether this broker is being taken out of service, so that its sessions must leave without waiting for another broker. */
  isDraining?: (() => boolean) | undefined;
  /** Durably deletes the session. */
  end: (clientId: string) => Promise<void>;
}

interface Transfer {
  /** The requesting broker and its claim's timestamp. */
  asker: string;
  run: number;
  page: number;
  isLast: boolean;
  body: Buffer;
  /** The next page, read ahead to detect the last one. */
  ahead: Buffer | undefined;
  pages: Iterator<Buffer>;
  given: Set<string>;
}

/** Limit on concurrent transfers. At the limit, the longest idle one is evicted and must restart. */
const TRANSFERS_MAX = 1_024;
const NOTHING: Buffer = Buffer.alloc(0);

/** Serves persistent sessions page by page. Nothing is deleted until the requester confirms it. */
export class SessionExporter {
  readonly #options: SessionExporterOptions;
  /** One per client id, because only the newest claim may take a session. */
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
    if (!this.#options.quiesce(clientId)) return reply('busy');
    if (step === 'confirm' || step === 'end') {
      const transfer = this.#transferTo(asker, clientId);
      // Delete the confirmed deliveries. After a restart the transfer is unknown, so they stay and are sent again in the `rest`
      // step.
      if (transfer?.run === run && transfer.isLast) await this.#options.forget(clientId, transfer.given);
      if (step === 'confirm') return reply('ok');
      if (request.isPartial && !this.#options.isDraining?.()) return reply('ok', false);
      // The client may have returned meanwhile.
      if (!this.#options.isCurrent(clientId, stampMs, from)) return reply('stale');
      this.#transfers.delete(clientId);
      await this.#options.end(clientId);
      return reply('ok');
    }
    const transfer = this.#pageFor(asker, session, request);
    if (transfer === undefined) return reply('restart');
    return reply('ok', transfer.isLast, transfer.body);
  }

  /** Advances to the requested page. Undefined unless that is the current page, the next, or the first of a new run. */
  #pageFor(asker: string, session: ExportedSession, { clientId, step, run, page }: MoveRequest): Transfer | undefined {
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

  #begin(asker: string, session: ExportedSession, step: MoveStep, run: number): Transfer {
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

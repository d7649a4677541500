import type { IncomingMessage, ServerResponse } from 'node:http';
import { allSiteKeys } from '../../../core/auth/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Quotas } from '../../../core/base/structures/index.ts';
import { hubKeyOf } from '../../../core/hub/cipher.ts';
import { SECTION, type Section } from '../../../core/hub/sections.ts';
import type { Needs } from '../../wiring/index.ts';
import { deletionsReceiver } from './deletions/deletions.ts';
import { serveRequest } from './endpoint.ts';
import { historyReceivers } from './history/receiver.ts';
import { Lineage } from './lineage/lineage.ts';
import { Members } from './members.ts';
import { readingsReceivers } from './readings/receiver.ts';
import type { Receiver, ReceiverContext, ReceiverFactory, ReceiverServices, Sender } from './receiver.ts';
import { recordsReceiver } from './records/receiver.ts';
import { Sessions } from './sessions.ts';
import { StateReceiver } from './state.ts';

const BODIES_BYTES_MAX = 128 * 1024 * 1024;
const LOG_INTERVAL_MS = 10_000;

/** The receivers start in this order, and stop in reverse. */
const RECEIVERS: readonly ReceiverFactory[] = [
  readingsReceivers,
  (site, context) => new StateReceiver(site, context),
  historyReceivers,
  recordsReceiver,
  deletionsReceiver,
];

type Given = ReceiverServices & Needs<'collections' | 'currentAuthority'>;

/** Runs the hub role on one gateway: it authenticates connected sites' requests and passes each section of a request to its receiver. */
export class Hub implements ReceiverContext {
  readonly members: Members;
  readonly parts: Receiver[] = [];
  readonly #site: Given;
  readonly #factories: readonly ReceiverFactory[];
  readonly #sessions: Sessions;
  readonly #lineage: Lineage;
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(site: Given, factories = RECEIVERS) {
    this.#site = site;
    this.#factories = factories;
    this.members = new Members(site);
    this.#lineage = new Lineage(site, this.members);
    this.parts.push(this.#lineage);
    this.#sessions = new Sessions({
      keys: allSiteKeys(site.config).map(hubKeyOf),
      members: this.members,
      clock: site.clock,
      deliver: (from, sections) => this.#admit(from, sections),
    });
  }

  get sites(): StateReceiver | undefined {
    return this.receiver(SECTION.state);
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.members.follow(signal);
    for (const create of this.#factories) {
      signal.throwIfAborted();
      this.parts.push(...[await create(this.#site, this)].flat());
    }
  }

  readonly receiver = <R extends Receiver>(kind: number): R | undefined =>
    this.parts.find((part) => part.kind === kind) as R | undefined;

  async serve(request: IncomingMessage, response: ServerResponse, quotas: Quotas): Promise<void> {
    const bodies = quotas.of('requests of sites', BODIES_BYTES_MAX);
    await serveRequest(request, response, { sessions: this.#sessions, clock: this.#site.clock, bodies });
  }

  /**
   * Delivers a request's sections if `Lineage` admits the sender. If it refuses, as for a cloned site, every section gets the error, and
   * the site's time of last contact is not updated.
   */
  #admit(from: Sender, sections: Section[]): Promise<(Uint8Array | Error)[]> {
    return this.#lineage.admit(from, sections).then(
      async ({ branch, ack, isFirst }) => {
        // After a start or failure, a node's first request only identifies the node (`isFirst`). It skips `#deliver`, which would update
        // the time of last contact and so make the hub's outdated copy of the site's state look current.
        return [ack, ...(isFirst ? [] : await this.#deliver({ ...from, branch }, sections.slice(1)))];
      },
      (error: Error) => sections.map(() => error),
    );
  }

  async #deliver(from: Sender, sections: Section[]): Promise<(Uint8Array | Error)[]> {
    for (const part of this.parts) await part.onContact?.(from);
    const results: (Uint8Array | Error)[] = [];
    for (const { kind, body } of sections) {
      try {
        const receiver = this.receiver(kind);
        if (!receiver) throw new LatticeError('HUB_REFUSED', 'The hub does not know this kind of data.');
        results.push(await receiver.receive(from, body));
      } catch (error) {
        results.push(error as Error);
        const { clock, log } = this.#site;
        if (clock.monotonicMs() - this.#loggedMs < LOG_INTERVAL_MS) continue;
        this.#loggedMs = clock.monotonicMs();
        log.warn({ site: from.site, kind, code: codeOf(error), reason: messageOf(error) }, "refused a site's data");
      }
    }
    return results;
  }
}

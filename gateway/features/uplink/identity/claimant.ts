import { randomBytes } from 'node:crypto';
import {
  type Admission,
  type Claim,
  decodeAdmission,
  encodeClaim,
  type Identity,
  RUN_BYTES,
} from '../../../../core/hub/claim.ts';
import type { HubClient } from '../../../../core/hub/client.ts';
import { SECTION, type Section } from '../../../../core/hub/sections.ts';
import type { JsonDoc, SharedState } from '../../../cluster/crdt/index.ts';

const [IDENTITY, POSITION] = ['=identity', '=position.'];
const SAVE_TIMEOUT_MS = 2_000;

type Results = Awaited<ReturnType<HubClient['send']>>;

export interface ClaimantOptions {
  client: Pick<HubClient, 'send' | 'failOver' | 'close'>;
  doc: JsonDoc;
  shared: Pick<SharedState, 'caughtUp' | 'flushed' | 'replicated'>;
  node: string;
  /** The identity of a site that has saved none. */
  firstIdentity(): Promise<Identity>;
  place(): Promise<Pick<Claim, 'place' | 'lock'>>;
  hasExternalStore: boolean;
  intervalMs: number;
  /** Called when `branch` may have changed, or the hub may have lost readings. */
  onAdmitted(isHubBehind: boolean): void;
}

/**
 * A hub client that adds a claim to each request. The claim repeats the position, an increasing number, from the hub's last response. The
 * position is saved in the CRDT state, so a restored or cloned node presents an outdated one, by which the hub detects it.
 */
export class Claimant {
  /** A number that increases each time the hub finds that the site was restored from a backup. Undefined until the hub has responded. */
  branch: number | undefined;
  readonly #options: ClaimantOptions;
  readonly #run = randomBytes(RUN_BYTES).toString('hex');
  /** The position from the hub's last response, to be sent back once with the next request. */
  #next: number | undefined;

  constructor(options: ClaimantOptions) {
    this.#options = options;
  }

  /**
   * False while the hub has yet to accept this node's claim. The next request should then carry no data, since the response may reveal a
   * restore, which changes what must be sent.
   */
  get isReady(): boolean {
    return this.#next !== undefined;
  }

  async send(sections: readonly Section[], timeoutMs?: number): Promise<Results> {
    if (!this.isReady) {
      await this.#claim(timeoutMs);
      if (sections.length === 0) return [];
    }
    const { results, isContested } = await this.#renew(sections, timeoutMs);
    if (isContested) await this.#renew([], timeoutMs, true).catch(() => {});
    return results;
  }

  failOver(): void {
    this.#options.client.failOver();
  }

  close(): void {
    this.#options.client.close();
  }

  async #claim(timeoutMs?: number): Promise<void> {
    const { client, doc, shared, node, hasExternalStore, intervalMs, onAdmitted } = this.#options;
    // Sync with the site's other nodes before reading `position`, the last number that the hub issued to this node. If only this node's
    // data folder was rolled back, the others still have the latest value.
    await shared.caughtUp();
    const identity = doc.read<Identity>(IDENTITY) ?? (await this.#options.firstIdentity());
    const body = encodeClaim({
      ...(await this.#options.place()),
      ...identity,
      hasExternalStore,
      run: this.#run,
      position: doc.read(POSITION + node) ?? 0,
      sitePosition: Math.max(0, ...doc.entries<number>(POSITION).map(([, position]) => position)),
      intervalMs,
    });
    const [ack] = await client.send([{ kind: SECTION.claim, body }], timeoutMs);
    const admission = this.#accept(ack);
    doc.write(IDENTITY, admission.identity ?? identity);
    this.branch = admission.identity?.gaps.at(-1)?.[1] ?? 0;
    onAdmitted(admission.isBehind);
  }

  async #renew(sections: readonly Section[], timeoutMs?: number, mustShare = false) {
    const { client, doc, shared, node, onAdmitted } = this.#options;
    const [position, before] = [this.#next as number, doc.read<number>(POSITION + node)];
    this.#next = undefined;
    // Saves the position after the sections were built and before they are sent. A backup that lacks their data then also has an older
    // position, by which the hub detects a restore of that backup.
    doc.write(POSITION + node, position);
    // If the save fails, the request is sent with the previous position, since a failing disk must not hold up alerts.
    await shared.flushed(SAVE_TIMEOUT_MS).catch(() => doc.write(POSITION + node, before));
    if (mustShare) await shared.replicated(SAVE_TIMEOUT_MS).catch(() => {});
    const body = encodeClaim({ run: this.#run, position: doc.read(POSITION + node) ?? 0 });
    const [ack, ...results] = await client.send([{ kind: SECTION.claim, body }, ...sections], timeoutMs);
    const { isBehind, isContested } = this.#accept(ack);
    if (isBehind) onAdmitted(true);
    return { results, isContested };
  }

  #accept(ack: Results[number] | undefined): Admission {
    if (!(ack instanceof Uint8Array)) throw ack;
    const admission = decodeAdmission(ack);
    this.#next = admission.position;
    return admission;
  }
}

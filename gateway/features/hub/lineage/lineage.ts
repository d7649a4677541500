import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { Span } from '../../../../core/base/time/index.ts';
import { decodeClaim, encodeAdmission } from '../../../../core/hub/claim.ts';
import { SECTION, type Section } from '../../../../core/hub/sections.ts';
import { HUB_MEMBERS } from '../../../../core/operations/hub.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import { JsonDoc } from '../../../cluster/crdt/index.ts';
import type { Finding, Needs } from '../../../wiring/index.ts';
import type { Members } from '../members.ts';
import type { Branch, Receiver, Sender } from '../receiver.ts';
import { Claims } from './claims.ts';
import { Moves } from './moves.ts';
import { evidenceOf } from './store-evidence.ts';

const FLUSH_TIMEOUT_MS = 5_000;

/** The time ranges that a site's edits must skip (see `SavedBranch`), and the renames and merges that the hub has applied for the site. */
export interface Ownership {
  foreign: Span[];
  shared: Span[];
  moves: Moves;
}

/** Detects when a connected site has been restored, reinstalled or cloned. It keeps its records in the hub's CRDT state. */
export class Lineage implements Receiver {
  readonly kind = SECTION.claim;
  readonly #site: Needs<'deps' | 'state'>;
  readonly #members: Pick<Members, 'get' | 'list'>;
  readonly #unflushed = new Set<string>();
  readonly #claims = new Map<string, Claims>();

  constructor(site: Needs<'deps' | 'state'>, members: Pick<Members, 'get' | 'list'>) {
    this.#site = site;
    this.#members = members;
  }

  /**
   * Admits a request's sender, or rejects to refuse the entire request. `ack` is the response to the claim section, in which a node
   * identifies its history. `isFirst` is set for a full claim, as opposed to a renewal.
   */
  async admit(
    { site, node }: Sender,
    sections: readonly Section[],
  ): Promise<{ branch: Branch; ack: Uint8Array; isFirst: boolean }> {
    const [claims, member] = [this.#claimsOf(site), this.#members.get(site)];
    if (member === undefined) throw new LatticeError('HUB_UNREACHABLE', `The hub does not know ${site}.`);
    if (sections[0]?.kind !== SECTION.claim) return this.receive();
    const claim = decodeClaim(sections[0].body);
    const isKnown = claims.branches.current?.enrolment === member.id;
    const evidence = isKnown ? {} : await evidenceOf(this.#site, member);
    const before = claims.branches.current?.id;
    const ack = encodeAdmission(claims.admit(member, node, claim, evidence));
    const { id, installation, others } = claims.branches.current as Branch;
    if (before !== undefined && id !== before) {
      this.#site.log.warn({ site, installation }, 'a site was restored or reinstalled');
      // Ignores a failed flush, which must not hold up the site's alerts. If the new branch is lost, the site's next claim recreates it.
      await this.#flush().catch(() => {});
    }
    return { branch: { id, installation, others }, ack, isFirst: 'installation' in claim };
  }

  receive(): Promise<never> {
    return Promise.reject(new LatticeError('HUB_REFUSED', "A claim must be a request's first section."));
  }

  /**
   * Records the timestamps of stored readings, so that after a restore or reinstallation the hub knows which time ranges the previous
   * sender wrote to. Call it before the readings are acknowledged.
   */
  async noteStored(site: string, timestampsMs: readonly number[]): Promise<void> {
    const { branches, last } = this.#claimsOf(site);
    if (branches.noteArrival(this.#site.config.id, last, timestampsMs) || this.#unflushed.delete(site))
      await this.#flush().catch((error: unknown) => {
        this.#unflushed.add(site);
        throw error;
      });
  }

  ownershipOf(site: string): Ownership | undefined {
    const branch = this.#claimsOf(site).branches.current;
    return branch && { ...branch, moves: new Moves(this.#docOf(site), branch.installation, () => this.#flush()) };
  }

  problemsOf(site: string): string[] {
    const { rival } = this.#claimsOf(site);
    if (rival === 'waiting') return [`A restored, moved or copied machine calls as ${site}, and is being checked.`];
    return rival ? [copyFinding(site).reason] : [];
  }

  findings(): Finding[] {
    const copied = this.#members.list().filter(({ name }) => this.#claimsOf(name).rival === 'copy');
    return copied.slice(0, 10).map(({ name }) => copyFinding(name));
  }

  #flush(): Promise<void> {
    return this.#site.state.shared.flushed(FLUSH_TIMEOUT_MS);
  }

  #claimsOf(site: string): Claims {
    return this.#claims.getOrInsertComputed(site, () => new Claims(this.#docOf(site), this.#site.clock));
  }

  #docOf(site: string): JsonDoc {
    return new JsonDoc(this.#site.state.shared, HUB_MEMBERS, site);
  }
}

function copyFinding(site: string): Finding {
  const advice = ' Stop it, and run `lattice site separate` there.';
  return findingOf('HUB_COPY', { aspect: 'hub-copy', site }, undefined, advice);
}

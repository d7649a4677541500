import { LatticeError } from '../../../core/errors/index.ts';
import type { Admission, Claim, Renewal } from '../../../core/hub/claim.ts';
import { hashOf } from '../../../core/hub/history.ts';
import type { Clock, Span } from '../../../core/time/index.ts';
import type { JsonDoc } from '../../cluster/crdt/index.ts';
import type { Member } from '../members.ts';
import { Branches } from './branches.ts';

const [HEAD, RIVALS] = ['=head.', '=rivals'];
const KEPT = { heads: 64, rivals: 16 };
/** In send intervals. A running node calls at least every fourth, and retries within one. */
const INTERVALS = { silent: 4.5, wait: 1.25 };

type Enrolment = Pick<Member, 'name' | 'id' | 'replaces' | 'connectedMs'>;

/** The last exchange with an admitted node: the position that it presented, and the one that it was given. */
interface Head extends Pick<Claim, 'run' | 'position' | 'place' | 'lock' | 'intervalMs'> {
  issued: number;
}

/** A refused process, with the position at which it first called. */
interface Rival {
  key: number;
  since: number;
  /** When it counts as stopped, unless it calls again. */
  untilMs: number;
}

/** Decides for one site whether a sender continues its history, starts a branch of it, or is a second live copy. */
export class Claims {
  readonly branches: Branches;
  readonly #doc: JsonDoc;
  readonly #clock: Clock;
  /** Since when this process has heard only rivals, on the monotonic clock. */
  #quiet = { issued: 0, sinceMs: 0 };

  constructor(doc: JsonDoc, clock: Clock) {
    this.#doc = doc;
    this.#clock = clock;
    this.branches = new Branches(doc);
  }

  /** The next position. */
  get now(): number {
    return Math.max(Math.round(this.#clock.wallMs()), this.#highest('issued') + 1);
  }

  /** The position of the latest request. */
  get last(): number {
    return this.#highest('issued') || this.now;
  }

  /** The site has spoken since a rival first did, and that rival is still calling. */
  get hasCopy(): boolean {
    return this.#rivals.some(
      ({ since, untilMs }) => this.#clock.wallMs() < untilMs && this.#highest('position') > since,
    );
  }

  /** Throws HUB_COPY or HUB_CHECKING. */
  admit(member: Enrolment, node: string, claim: Claim | Renewal): Admission {
    const isSameEnrolment = this.branches.current?.enrolment === member.id;
    const head = isSameEnrolment ? this.#doc.read<Head>(HEAD + node) : undefined;
    if (!('installation' in claim)) {
      if (head?.run !== claim.run) throw unidentified();
      return this.#advance(node, { ...head, ...claim }, claim.position > head.issued);
    }
    const isBehind = claim.position > (head?.position ?? this.#highest('position'));
    const key = hashOf(`${node} ${claim.place} ${claim.position}`);
    const rival = this.#rivals.find((each) => each.key === key);
    const others = isSameEnrolment ? this.#rivals.filter((each) => each.key !== key) : [];
    if (isSameEnrolment && this.#continues(claim, head, rival)) {
      const gaps = [...claim.gaps, ...(this.branches.current?.gaps ?? [])];
      this.branches.follow({ ...claim, enrolment: member.id, gaps }, undefined, this.now);
    } else {
      const since = rival?.since ?? this.now;
      const refusal = isSameEnrolment && this.#refusalOf(member, claim, since);
      if (refusal) {
        const untilMs = this.#clock.wallMs() + INTERVALS.silent * claim.intervalMs;
        this.#doc.write(RIVALS, [...others, { key, since, untilMs }].slice(-KEPT.rivals));
        throw refusal;
      }
      this.#takeOver(member, claim);
    }
    this.#doc.write(RIVALS, others);
    const byAge = this.#doc.entries<Head>(HEAD).sort(([, one], [, other]) => one.issued - other.issued);
    for (const [leaf] of byAge.slice(0, -KEPT.heads)) this.#doc.write(leaf, undefined);
    return { ...this.#advance(node, claim, isBehind), gaps: this.branches.current?.gaps };
  }

  /** For a node of 0.4.0, which sends no claim. Each of its enrolments counts as an installation. Throws HUB_CHECKING. */
  admitUnclaimed(member: Enrolment, node: string): void {
    if (this.branches.current?.enrolment !== member.id)
      this.#takeOver(member, { installation: member.id, gaps: [], sitePosition: 0 });
    else if (this.#doc.read(HEAD + node)) throw unidentified();
  }

  #continues(claim: Claim, head: Head | undefined, rival: Rival | undefined): boolean {
    if (claim.installation !== this.branches.current?.installation) return false;
    // Only a peer of an admitted node can know a position that was issued after its own refusal.
    if (rival && claim.sitePosition > rival.since) return true;
    if (head) return head.place === claim.place && claim.position >= head.position;
    return claim.sitePosition >= this.#highest('position');
  }

  /** A restored or moved site looks like a copy, until the admitted nodes have had time to call and have not. */
  #refusalOf({ name }: Enrolment, claim: Claim, since: number): LatticeError | undefined {
    if (this.#highest('position') > since)
      return new LatticeError('HUB_COPY', `This is a copy of ${name}. The hub accepts data only from the original.`);
    const [issued, nowMs] = [this.#highest('issued'), this.#clock.monotonicMs()];
    if (this.#quiet.issued !== issued) this.#quiet = { issued, sinceMs: nowMs };
    const waitedMs = nowMs - this.#quiet.sinceMs;
    const mayRun = ([, { lock, issued, intervalMs }]: [string, Head]): boolean =>
      lock !== claim.lock &&
      (waitedMs < INTERVALS.wait * intervalMs || Math.max(waitedMs, this.now - issued) < INTERVALS.silent * intervalMs);
    if (!this.#doc.entries<Head>(HEAD).some(mayRun)) return undefined;
    const reason = `This site was restored or moved, or is a copy. The hub is checking that ${name} does not still run elsewhere.`;
    return new LatticeError('HUB_CHECKING', reason);
  }

  #takeOver(member: Enrolment, claim: Pick<Claim, 'installation' | 'gaps' | 'sitePosition'>): void {
    const [old, { installation, sitePosition }] = [this.branches.current, claim];
    // A hub of 0.4.0 recorded only that the name was invited again.
    const replacedMs = member.replaces && installation === member.id ? member.connectedMs : undefined;
    const endMs = old ? Math.max(this.last, this.branches.aheadMs) : replacedMs;
    const isSame = old?.installation === installation;
    const hasLost = isSame
      ? sitePosition < this.#highest('position')
      : sitePosition > 0 && old?.tenures.some(([whose]) => whose === installation);
    const lost: Span[] = hasLost ? [[sitePosition, endMs as number]] : isSame ? old.gaps : [];
    this.branches.follow({ enrolment: member.id, installation, gaps: [...claim.gaps, ...lost] }, endMs, this.now);
    for (const [leaf] of this.#doc.entries(HEAD)) this.#doc.write(leaf, undefined);
  }

  #advance(
    node: string,
    { run, position, place, lock, intervalMs }: Omit<Head, 'issued'>,
    isBehind: boolean,
  ): Admission {
    const floors = [
      position,
      ...this.#rivals.map(({ since }) => since),
      this.branches.current?.others.at(-1)?.[1] ?? 0,
    ];
    const issued = Math.max(this.now, Math.max(...floors) + 1);
    this.#doc.write(HEAD + node, { run, position, place, lock, intervalMs, issued } satisfies Head);
    return {
      position: issued,
      isBehind,
      isContested: this.#rivals.some(({ since }) => since >= this.#highest('position')),
    };
  }

  get #rivals(): Rival[] {
    return this.#doc.read(RIVALS) ?? [];
  }

  #highest(of: 'position' | 'issued'): number {
    return Math.max(0, ...this.#doc.entries<Head>(HEAD).map(([, head]) => head[of]));
  }
}

function unidentified(): LatticeError {
  return new LatticeError('HUB_CHECKING', 'The hub cannot tell this node from a copy. If it runs 0.4.0, upgrade it.');
}

import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { Clock, Span } from '../../../../core/base/time/index.ts';
import type { Admission, Claim, Renewal } from '../../../../core/hub/claim.ts';
import { hashOf } from '../../../../core/hub/history.ts';
import type { JsonDoc } from '../../../cluster/crdt/index.ts';
import type { Member } from '../members.ts';
import { Branches, type SavedBranch, type Successor } from './branches.ts';

const [HEAD, RIVALS] = ['=head.', '=rivals'];
const KEPT = { heads: 64, rivals: 16 };
/**
 * Timeouts, in multiples of a node's send interval. A node sends a request at least every four intervals, so it counts as stopped after
 * `silent`. A rival (another process that claims to be the site) is refused for at least `wait`, so that the admitted node has time to show
 * that it still runs, even if it has only just started or reconnected.
 */
const INTERVALS = { silent: 4.5, wait: 1.25 };

type Enrolment = Pick<Member, 'name' | 'id' | 'connectedMs'>;

/** What the hub finds out by itself about a site's past, at the site's first request after enrolling (using an invitation). */
export interface Evidence {
  /** The site enrolled within the last hour. */
  isNew?: boolean;
  /** An earlier enrolment may have sent readings under this name. */
  hasPast?: boolean;
}

/**
 * The last exchange with an admitted node: the position that it presented, and the one that it was issued. A position is an increasing
 * timestamp that the hub puts in each response and the node returns in its next request; see docs/design/hub.md.
 */
interface Head extends Pick<Claim, 'run' | 'position' | 'place' | 'lock' | 'intervalMs'> {
  issued: number;
}

/** A process that the hub refused because it may be a clone of a connected site. `since` is the hub's logical time of the first refusal. */
interface Rival {
  key: number;
  run: string;
  since: number;
  /** When it counts as stopped, unless it calls again. */
  untilMs: number;
}

/** Decides whether a sender is the same site as before, the site after a restore or reinstallation, or a clone that runs beside it. */
export class Claims {
  readonly branches: Branches;
  readonly #doc: JsonDoc;
  readonly #clock: Clock;
  /**
   * Times the silence of the admitted nodes: the last position issued to any of them, and the monotonic time at which a rival's request
   * first found that position to be the last.
   */
  #quiet = { issued: 0, sinceMs: 0 };

  constructor(doc: JsonDoc, clock: Clock) {
    this.#doc = doc;
    this.#clock = clock;
    this.branches = new Branches(doc);
  }

  /** The next position to issue: the wall time in ms, raised if needed to exceed every position issued before. */
  get now(): number {
    return Math.max(Math.round(this.#clock.wallMs()), this.#highest('issued') + 1);
  }

  /** The last position issued. */
  get last(): number {
    return this.#highest('issued');
  }

  /**
   * The status of a process that was refused as a possible clone of this site: `copy` if an accepted node has also been in contact since
   * then, which proves that both run, and otherwise `waiting`. Undefined if no refused process is still sending requests.
   */
  get rival(): 'copy' | 'waiting' | undefined {
    const calling = this.#rivals.filter(({ untilMs }) => this.#clock.wallMs() < untilMs);
    if (calling.length === 0) return undefined;
    return calling.some(({ since }) => this.#highest('position') > since) ? 'copy' : 'waiting';
  }

  /**
   * Checks the identity that a site's node presents, and issues the logical timestamp (position) that the node must return in its next
   * request. Throws HUB_COPY if the node is a clone of the site, or HUB_CHECKING while that cannot be ruled out.
   */
  admit(member: Enrolment, node: string, given: Claim | Renewal, evidence: Evidence = {}): Admission {
    const known = this.branches.current?.enrolment === member.id ? this.branches.current : undefined;
    const head = known && this.#doc.read<Head>(HEAD + node);
    if (!('installation' in given)) {
      if (head?.run !== given.run) throw new LatticeError('HUB_CHECKING', 'The hub cannot tell this node from a copy.');
      return this.#advance(node, { ...head, ...given }, given.position > head.issued);
    }
    // Prefer the installation id on record to the one that the node sent: an invitation (`member.id`) is used by only one installation.
    const claim = { ...given, enrolment: member.id, installation: known?.installation ?? given.installation };
    // A position newer than the hub expects means that the hub has lost records, as after a restore. From the process that it already knows
    // (same `run`), the hub expects at most the last position issued; from a new process, at most the last one presented.
    const isBehind =
      claim.position > (head?.run === claim.run ? head.issued : (head?.position ?? this.#highest('position')));
    const key = hashOf(`${node} ${claim.place} ${claim.position}`);
    const rival = this.#rivals.find((each) => each.key === key || each.run === claim.run);
    const others = known ? this.#rivals.filter((each) => each.key !== rival?.key) : [];
    if (known && this.#continues(claim, head, rival)) {
      this.branches.follow({ ...claim, gaps: [...claim.gaps, ...known.gaps] }, this.#present);
    } else {
      const since = rival?.since ?? this.now;
      const refusal = known && this.#refusalOf(member, claim, since);
      if (refusal) {
        const untilMs = this.#clock.wallMs() + INTERVALS.silent * claim.intervalMs;
        this.#doc.write(RIVALS, [...others, { key, run: claim.run, since, untilMs }].slice(-KEPT.rivals));
        throw refusal;
      }
      this.#takeOver(member, claim, evidence);
    }
    this.#doc.write(RIVALS, others);
    const byAge = this.#doc.entries<Head>(HEAD).sort(([, one], [, other]) => one.issued - other.issued);
    for (const [leaf] of byAge.slice(0, -KEPT.heads)) this.#doc.write(leaf, undefined);
    const { installation, gaps } = this.branches.current as SavedBranch;
    return { ...this.#advance(node, claim, isBehind), identity: { installation, gaps } };
  }

  #continues(claim: Claim, head: Head | undefined, rival: Rival | undefined): boolean {
    // `rival` records an earlier refusal of this node. The hub issues positions (logical timestamps) only to accepted nodes. So if this
    // node knows one from after its refusal, it learned it from an accepted node, and is part of the same site rather than a clone.
    if (rival && claim.sitePosition > rival.since) return true;
    if (head) return head.place === claim.place && claim.position >= head.position;
    return claim.sitePosition >= this.#highest('position');
  }

  /**
   * The error for a node that may be a clone of the site, or undefined to accept it. A restored or moved site looks like a clone, so it is
   * refused until the previously accepted nodes have been silent long enough to count as stopped.
   */
  #refusalOf({ name }: Enrolment, claim: Claim, since: number): LatticeError | undefined {
    if (this.#highest('position') > since)
      return new LatticeError(
        'HUB_COPY',
        `This is a copy of ${name}. The hub accepts data only from the original. For a site of its own, stop it and run \`lattice site separate\`.`,
      );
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

  #takeOver({ id, connectedMs }: Enrolment, next: Claim & Successor, evidence: Evidence): void {
    const [old, position] = [this.branches.current, next.sitePosition];
    if (old === undefined) {
      const unknownUntilMs = evidence.hasPast ? connectedMs : undefined;
      const isReinstalled = evidence.isNew && next.installation === id;
      const end = isReinstalled ? unknownUntilMs : undefined;
      this.branches.follow(next, { ...this.#present, unknownUntilMs, end });
      return;
    }
    const end = this.branches.endOf(this.#highest('issued'), this.now);
    const isSame = old.installation === next.installation;
    const hasReturned = position > 0 && old.tenures.some(([whose]) => whose === next.installation);
    const isRestored = isSame ? position < this.#highest('position') : hasReturned;
    // A gap is a period of history that the site lost in a restore. A restored site gets a new gap, from its backup's position to `end`.
    // `old.gaps` are then dropped, since they may not apply to that backup; those that do are in `next.gaps`.
    const added: Span[] = isRestored ? [[position, end]] : isSame ? old.gaps : [];
    this.branches.follow({ ...next, gaps: [...next.gaps, ...added] }, { ...this.#present, end });
    for (const [leaf] of this.#doc.entries(HEAD)) this.#doc.write(leaf, undefined);
  }

  #advance(
    node: string,
    { run, position, place, lock, intervalMs }: Omit<Head, 'issued'>,
    isBehind: boolean,
  ): Admission {
    const { gaps, tenures } = this.branches.current as SavedBranch;
    const floors = [
      position,
      ...this.#rivals.map(({ since }) => since),
      gaps.at(-1)?.[1] ?? 0,
      tenures.at(-1)?.[1] ?? 0,
    ];
    const issued = Math.max(this.now, Math.max(...floors) + 1);
    this.#doc.write(HEAD + node, { run, position, place, lock, intervalMs, issued } satisfies Head);
    return {
      position: issued,
      isBehind,
      isContested: this.#rivals.some(({ since }) => since >= this.#highest('position')),
    };
  }

  get #present(): { now: number; wallMs: number } {
    return { now: this.now, wallMs: this.#clock.wallMs() };
  }

  get #rivals(): Rival[] {
    return this.#doc.read(RIVALS) ?? [];
  }

  #highest(of: 'position' | 'issued'): number {
    return Math.max(0, ...this.#doc.entries<Head>(HEAD).map(([, head]) => head[of]));
  }
}

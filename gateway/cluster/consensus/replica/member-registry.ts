import { type ConfChangeSingle, type ConfState, NONE, type NodeId } from '../raft/index.ts';
import type { Member, MemberChange } from './types.ts';

/** Context of a membership change: the request id, and the name and address of each added id. */
export interface MemberContext {
  requestId: string;
  added: { id: NodeId; name: string; address: string }[];
}

/**
 * Maps Raft ids to member names and addresses. Ids are never reused: a removed member that returns gets a new one, since it may
 * have lost its earlier votes (Ongaro 2014, section 4.4).
 */
export class MemberRegistry {
  #members: Member[];
  #nextId: NodeId;

  constructor(members: readonly Member[]) {
    this.#members = [...members];
    this.#nextId = members.reduce((most, { id }) => Math.max(most, id), 0) + 1;
  }

  static fromJson(text: string): MemberRegistry {
    const { members, nextId } = JSON.parse(text);
    const book = new MemberRegistry(members);
    book.#nextId = nextId;
    return book;
  }

  toJson(): string {
    return JSON.stringify({ members: this.#members, nextId: this.#nextId });
  }

  get list(): readonly Member[] {
    return this.#members;
  }

  /** Translates changes to Raft's format, or returns why they are invalid. */
  plan(changes: readonly MemberChange[]): { changes: ConfChangeSingle[]; added: MemberContext['added'] } | string {
    const planned: ConfChangeSingle[] = [];
    const added: MemberContext['added'] = [];
    let nextId = this.#nextId;
    if (new Set(changes.map(({ name }) => name)).size < changes.length) return 'A member is named twice.';
    for (const change of changes) {
      const known = this.#members.find(({ name }) => name === change.name);
      if (change.change === 'remove') {
        if (known === undefined) return `${change.name} is not a member.`;
        planned.push({ type: 'ConfChangeRemoveNode', nodeId: known.id });
        continue;
      }
      if (known !== undefined && known.role === change.role && known.address === change.address) {
        return `${change.name} is already a ${change.role}.`;
      }
      const id = known?.id ?? nextId++;
      const type = change.role === 'voter' ? 'ConfChangeAddNode' : 'ConfChangeAddLearnerNode';
      planned.push({ type, nodeId: id });
      added.push({ id, name: change.name, address: change.address });
    }
    return { changes: planned, added };
  }

  /**
   * Why a committed change must not take effect: its proposer had not seen an earlier change, so it reuses an id or a name. Every
   * member reaches the same result.
   */
  conflict(context: MemberContext | undefined): string | undefined {
    for (const { id, name } of context?.added ?? []) {
      if (id === NONE) return 'Another membership change is in progress.';
      const isKnown = this.#members.some((member) => member.id === id && member.name === name);
      const isNew = id >= this.#nextId && !this.#members.some((member) => member.name === name);
      if (!isKnown && !isNew) return `Another membership change preceded the one for ${name}.`;
    }
    return undefined;
  }

  /** Applies a committed change, deterministically. */
  apply(context: MemberContext | undefined, state: ConfState): void {
    for (const { id, name, address } of context?.added ?? []) {
      this.#nextId = Math.max(this.#nextId, id + 1);
      const known = this.#members.find((member) => member.id === id);
      if (known === undefined) this.#members.push({ id, name, address, role: 'learner' });
      else known.address = address;
    }
    const voters = new Set([...state.voters, ...state.votersOutgoing]);
    const learners = new Set([...state.learners, ...state.learnersNext]);
    this.#members = this.#members
      .filter(({ id }) => voters.has(id) || learners.has(id))
      .map((member) => ({ ...member, role: voters.has(member.id) ? 'voter' : 'learner' }));
  }

  nameOf(id: NodeId): string | undefined {
    return id === NONE ? undefined : this.#members.find((member) => member.id === id)?.name;
  }
}

const decoder = new TextDecoder();

/** Returns a context for the same membership request that always fails the conflict check, so that the requester gets a rejection. */
export function voidContext({ requestId }: MemberContext): MemberContext {
  return { requestId, added: [{ id: NONE, name: '', address: '' }] };
}

export function encodeContext(context: MemberContext): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(context));
}

export function decodeContext(bytes: Uint8Array): MemberContext | undefined {
  return bytes.length === 0 ? undefined : JSON.parse(decoder.decode(bytes));
}

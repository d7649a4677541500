import { z } from 'zod';
import { tryParseJson } from '../../../../core/base/bytes/index.ts';
import { messageOf } from '../../../../core/base/errors/index.ts';
import { delay } from '../../../../core/base/time/index.ts';
import type { NodeId } from '../raft/index.ts';
import type { Member } from '../replica/index.ts';
import type { Group, GroupNodeDeps } from './types.ts';

/*
 * A member with damaged storage may have forgotten votes and entries, so it must never act under its id again. It stays out and
 * reports the damage. The leader removes it, adds its name under a new id, and notifies it; only then does it discard its files.
 *
 * A group of two cannot commit a removal without a damaged voter, so the other member makes itself the only voter. If it was a
 * voter, it has every committed entry. If it was a learner, it may lack the last ones, which is reported as a loss.
 */
const CHANNEL = 'raft-rejoin';
const REPORT_EVERY_MS = 500;
const CHANGE_TIMEOUT_MS = 10_000;

/** Frames of the rejoin protocol. `incident` is a random id that distinguishes a repeated damage report from new damage. */
const frameSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('damaged'), incident: z.number() }),
  z.object({ kind: z.literal('replaced'), incident: z.number(), formerId: z.int().min(1) }),
]);
type Frame = z.infer<typeof frameSchema>;
type Replaced = Extract<Frame, { kind: 'replaced' }>;

export interface RejoinOptions {
  name: string;
  deps: Pick<GroupNodeDeps, 'clock' | 'random' | 'log' | 'transport' | 'onTakeover'>;
  group: Pick<Group, 'status' | 'changeMembers'>;
  /** Whether `peer` is the only other configured gateway. A third one might have joined the group without this member knowing. */
  isOnlyPeer: (peer: string) => boolean;
  /** Restarts this member as the only voter. */
  takeOver: (peer: string) => Promise<void>;
}

export class Rejoin {
  readonly #options: RejoinOptions;
  /** The last `replaced` response for each peer whose storage was damaged, by peer name. */
  readonly #replaced = new Map<string, Replaced>();
  #isReplacing = false;
  #asking: { incident: number; answer: (formerId: NodeId) => void } | undefined;
  #stopListening: (() => void) | undefined;

  constructor(options: RejoinOptions) {
    this.#options = options;
  }

  start(): void {
    this.#stopListening = this.#options.deps.transport.onFrame(CHANNEL, (peer, bytes) => {
      const frame = tryParseJson(bytes, frameSchema);
      if (frame?.kind === 'damaged') this.#onDamaged(peer, frame.incident);
      if (frame?.kind === 'replaced' && frame.incident === this.#asking?.incident) this.#asking.answer(frame.formerId);
    });
  }

  stop(): void {
    this.#stopListening?.();
  }

  /** Reports damage until a peer has removed this member. Resolves with the removed id, or undefined if the signal aborts. */
  async ask(peers: readonly Member[], signal: AbortSignal): Promise<NodeId | undefined> {
    const { clock, random } = this.#options.deps;
    const incident = random.next();
    let formerId: NodeId | undefined;
    this.#asking = { incident, answer: (id) => (formerId = id) };
    while (formerId === undefined && !signal.aborted) {
      for (const { name } of peers) this.#send(name, { kind: 'damaged', incident });
      await delay(clock, REPORT_EVERY_MS, signal);
    }
    this.#asking = undefined;
    return formerId;
  }

  #onDamaged(peer: string, incident: number): void {
    const replaced = this.#replaced.get(peer);
    if (replaced?.incident === incident) this.#send(peer, replaced);
    if (replaced?.incident === incident || this.#isReplacing) return;
    this.#isReplacing = true;
    this.#replace(peer, incident)
      .catch((error: unknown) =>
        this.#options.deps.log.warn({ peer, reason: messageOf(error) }, 'failed to replace a damaged Raft member'),
      )
      .finally(() => {
        this.#isReplacing = false;
      });
  }

  async #replace(peer: string, incident: number): Promise<void> {
    const { name, group, deps, isOnlyPeer, takeOver } = this.#options;
    const { members = [], role } = group.status ?? {};
    const [own, damaged] = [name, peer].map((each) => members.find((member) => member.name === each));
    if (own === undefined || damaged === undefined) return;
    const isTakeover = members.length === 2 && damaged.role === 'voter';
    if (isTakeover ? !isOnlyPeer(peer) : role !== 'StateLeader') return;
    deps.log.warn({ peer }, 'replacing a Raft member whose storage is damaged');
    if (isTakeover) {
      if (own.role === 'learner') await deps.onTakeover?.(peer);
      await takeOver(peer);
    } else await group.changeMembers([{ change: 'remove', name: peer }], CHANGE_TIMEOUT_MS);
    const { id: formerId, address } = damaged;
    // Add the peer again under a new id. Under `lattice serve` the node may have done so already, which is not an error.
    await group
      .changeMembers(
        [{ change: 'add', name: peer, address, role: isTakeover ? 'learner' : damaged.role }],
        CHANGE_TIMEOUT_MS,
      )
      .catch((error: unknown) => {
        if (!group.status?.members.some((member) => member.name === peer && member.id > formerId)) throw error;
      });
    this.#replaced.set(peer, { kind: 'replaced', incident, formerId });
  }

  #send(peer: string, frame: Frame): void {
    this.#options.deps.transport.send(peer, CHANNEL, Buffer.from(JSON.stringify(frame)));
  }
}

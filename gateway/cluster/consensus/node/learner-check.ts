import { z } from 'zod';
import { tryParseJson } from '../../../../core/base/bytes/index.ts';
import type { NodeId } from '../raft/index.ts';
import { commitMarkOf, isSoleVoter, lacksCommit, type Replica } from '../replica/index.ts';
import type { GroupNodeDeps } from './types.ts';

const CHANNEL = 'raft-commit';
/** How long a group's only voter waits at startup for its learners' responses before it elects itself anyway. */
const ELECTION_DELAY_MS = 2_000;
/** A connected learner that does not respond in this time has no log, and is exempt from the check. */
const RESPONSE_MS_MAX = 5_000;

const frameSchema = z.union([z.literal('request'), z.object({ index: z.int(), checksum: z.int().optional() })]);

/**
 * Detects that the storage of a group's only voter was replaced by an older copy. That voter needs no votes, so it would lead with its old
 * log and corrupt its learners' logs. At each start it therefore asks each learner for its last committed entry, and sends that learner no
 * Raft messages until it has found the entry in its own log.
 */
export class LearnerCheck {
  readonly stop: () => void;
  readonly #deps: GroupNodeDeps;
  readonly #startMs: number;
  readonly #unchecked = new Map<NodeId, { name: string; upSinceMs?: number | undefined }>();

  /** Starts answering peers' requests for this member's last committed entry. `replica` must have applied its committed entries. */
  constructor(replica: Replica, deps: GroupNodeDeps, onRolledBack: () => void) {
    this.#deps = deps;
    this.#startMs = deps.clock.monotonicMs();
    for (const { id, name } of isSoleVoter(replica) ? replica.status.members : [])
      if (id !== replica.id) this.#unchecked.set(id, { name });
    this.stop = deps.transport.onFrame(CHANNEL, (peer, bytes) => {
      const frame = tryParseJson(bytes, frameSchema);
      if (frame === 'request') return this.#send(peer, commitMarkOf(replica));
      const [id] = [...this.#unchecked].find(([, { name }]) => name === peer) ?? [];
      if (frame === undefined || id === undefined) return;
      if (isSoleVoter(replica) && lacksCommit(replica, frame)) onRolledBack();
      else this.#unchecked.delete(id);
    });
  }

  maySendTo(id: NodeId): boolean {
    return !this.#unchecked.has(id);
  }

  /** Resends the request to connected learners that have not responded. Returns whether the replica may tick, which can start an election. */
  onTick(): boolean {
    const { clock, transport } = this.#deps;
    const nowMs = clock.monotonicMs();
    for (const [id, learner] of this.#unchecked) {
      learner.upSinceMs = transport.isUp(learner.name) ? (learner.upSinceMs ?? nowMs) : undefined;
      if (learner.upSinceMs === undefined) continue;
      if (nowMs - learner.upSinceMs > RESPONSE_MS_MAX) this.#unchecked.delete(id);
      else this.#send(learner.name, 'request');
    }
    return this.#unchecked.size === 0 || nowMs - this.#startMs > ELECTION_DELAY_MS;
  }

  #send(peer: string, frame: z.infer<typeof frameSchema>): void {
    this.#deps.transport.send(peer, CHANNEL, Buffer.from(JSON.stringify(frame)));
  }
}

import type { KeyRange } from '../../../../../core/protocol/kv-store.ts';
import type { Applied, LeaderDuties, StateMachine } from '../../../consensus/index.ts';
import {
  type Command,
  type CommandResult,
  CoordinationMachine,
  encodeRequest,
  Lessor,
  type RequestId,
} from '../../state/index.ts';

/** Revisions of history kept for watches and past reads. The leader compacts at twice this, or at twice HISTORY_BYTES. */
const HISTORY_REVISIONS = 10_000;
const HISTORY_BYTES = 8 * 1024 * 1024;

export interface RangeQuery {
  range: KeyRange;
  revision?: number | undefined;
  limit?: number | undefined;
}

export interface GroupMachineOptions {
  /** Client id for the leader's own requests, unique per member incarnation; at most 60 characters. */
  client: string;
}

/**
 * Adapts the coordination state machine to a replicated log and adds the leader's duties: expiring leases and compacting history.
 * Only these use the clock, and their decisions go through the log.
 */
export class GroupMachine implements StateMachine, LeaderDuties {
  readonly state = new CoordinationMachine();
  readonly #client: string;
  readonly #lessor = new Lessor();
  /** Leases granted or renewed since the leader's last check. */
  readonly #renewed = new Set<string>();
  #sequence = 0;

  constructor({ client }: GroupMachineOptions) {
    this.#client = client;
  }

  apply(command: Uint8Array, index: number): Applied {
    const { id, result, repeated, batch } = this.state.apply(command, index);
    if (this.#lessor.leads && !repeated) this.#follow(result);
    return { id: id === undefined ? undefined : requestKey(id), answer: result, change: batch };
  }

  query(query: unknown): unknown {
    const { range, revision, limit } = query as RangeQuery;
    return this.state.query(range, {
      ...(revision === undefined ? {} : { revision }),
      ...(limit === undefined ? {} : { limit }),
    });
  }

  snapshot(): Iterable<Uint8Array> {
    return this.state.snapshotPieces();
  }

  restore(snapshot: Uint8Array): void {
    this.state.restore(snapshot);
  }

  begin(nowMs: number): void {
    this.#renewed.clear();
    this.#lessor.becameLeader(this.state.leases(), nowMs);
  }

  end(): void {
    this.#lessor.resigned();
  }

  due(nowMs: number): Uint8Array[] {
    for (const leaseId of this.#renewed) {
      const lease = this.state.lease(leaseId);
      if (lease !== undefined) this.#lessor.granted(lease, nowMs);
    }
    this.#renewed.clear();
    const commands = this.#lessor.tick(nowMs).flatMap((leaseId): Command[] => {
      const lease = this.state.lease(leaseId);
      // `ifRenewals` cancels the revocation if a not yet applied renewal precedes it in the log.
      return lease === undefined ? [] : [{ type: 'lease-revoke', leaseId, ifRenewals: lease.renewals }];
    });
    const compactTo = this.#compactionDue();
    if (compactTo !== undefined) commands.push({ type: 'compact', revision: compactTo });
    return commands.map((command) => encodeRequest({ id: this.nextId(), command }));
  }

  get isIdle(): boolean {
    return this.#renewed.size === 0 && !this.#lessor.hasLeases;
  }

  nextId(): RequestId {
    return { client: this.#client, sequence: ++this.#sequence };
  }

  #compactionDue(): number | undefined {
    const { revision, compactedRevision, historyBytes } = this.state;
    if (revision - compactedRevision > 2 * HISTORY_REVISIONS) return revision - HISTORY_REVISIONS;
    if (historyBytes <= 2 * HISTORY_BYTES || compactedRevision === revision) return undefined;
    return Math.max(compactedRevision + 1, this.state.revisionLeaving(HISTORY_BYTES));
  }

  #follow(result: CommandResult): void {
    if (result.type === 'lease-grant' || result.type === 'lease-renew') this.#renewed.add(result.lease.id);
    if (result.type === 'lease-revoke') this.#lessor.revoked(result.leaseId);
  }
}

/** The request id as the string that the replica uses. */
export function requestKey({ client, sequence }: RequestId): string {
  return `${client}#${sequence}`;
}

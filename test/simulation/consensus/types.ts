import type { ErrorCode } from '../../../core/base/errors/index.ts';
import type { Consistency } from '../../../core/protocol/kv-store.ts';
import type { Snapshot } from '../../../gateway/cluster/consensus/raft/index.ts';
import type { MemberChange } from '../../../gateway/cluster/consensus/replica/index.ts';
import type { Request } from '../../../gateway/cluster/coordination/state/index.ts';

/** The messages on a simulated group's network. */
export type Wire =
  /** A Raft message in the gateways' wire encoding. */
  | { kind: 'raft'; bytes: Uint8Array }
  /** A MsgSnap is sent as a stream, whose end the receiver confirms. */
  | { kind: 'snapshot'; stream: number; bytes: Uint8Array }
  | { kind: 'snapshotTaken'; stream: number }
  /** A connection refusal from a dead process's machine. */
  | { kind: 'refused' }
  | { kind: 'ask'; call: number; ask: Ask }
  | { kind: 'answer'; call: number; outcome: Outcome }
  /** An operation at the resource that the lock protects, and whether it was admitted. */
  | { kind: 'operation'; call: number; token: number }
  | { kind: 'operationDone'; call: number; isAdmitted: boolean };

/** A client's request to a member. */
export type Ask =
  | { op: 'propose'; request: Request; timeoutMs: number }
  | { op: 'read'; key: string; consistency: Consistency; timeoutMs: number }
  | { op: 'members'; changes: MemberChange[]; timeoutMs: number }
  | { op: 'transfer'; to: string };

export type Outcome = { ok: true; answer: unknown } | { ok: false; code: ErrorCode; reason: string };

/** A member's disk contents: a snapshot as the checkpoint, and encoded records as the log. */
export type Stored = { snapshot: Snapshot } | { record: Uint8Array };

/** A gateway's name follows from its process id, not its Raft id. */
export const nameOf = (process: number): string => `gw${process}`;
export const addressOf = (name: string): string => `${name}:7000`;
export const processOf = (name: string): number => Number(name.slice(2));

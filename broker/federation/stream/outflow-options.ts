import type { Clock } from '../../../core/base/time/index.ts';
import type { InterestTable } from '../interest/index.ts';
import type { DropCause, LinkLimits } from '../limits.ts';
import type { FederationPort } from '../port.ts';
import type { Routes } from '../topology/index.ts';
import type { DataFrame } from '../wire/index.ts';

/** The streams' interface to the links. */
export interface Outlet {
  hasRoom(neighbour: string): boolean;
  send(neighbour: string, frame: DataFrame): void;
  /** Whether the link's filters allow the topic outbound. */
  allows(neighbour: string, topic: string): boolean;
}

export interface OutflowOptions {
  port: FederationPort;
  interest: InterestTable;
  routes: () => Routes;
  outlet: Outlet;
  limits: LinkLimits;
  clock: Clock;
  /** Whether a broker's filters are up to date. Until they are, no record is skipped for it. */
  isCurrent: (node: string) => boolean;
  incarnationOf: (node: string) => string | undefined;
  onSent: (neighbour: string, messages: number) => void;
  onResend: (node: string) => void;
  /** A destination is ahead of this journal: the data folder was rolled back. */
  onRollback: (node: string) => void;
  onDropped: (node: string, cause: DropCause, count: number) => void;
  onFailed: (error: unknown) => void;
  /** A destination's position advanced; see hasReached(). */
  onAdvanced: (node: string) => void;
}

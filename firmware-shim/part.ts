import type { Logger } from 'pino';
import type { Clock } from '../core/base/time/index.ts';
import type { DeviceLogin, Refusal } from '../core/device/link/index.ts';
import type { ShadowState } from '../core/protocol/index.ts';

/** An optional part of the shim, which follows its life cycle and may have shadow settings of its own. */
export interface ShimPart {
  /** The names of its shadow settings. */
  readonly settings?: readonly string[];
  /** Gets the whole desired state, and the part of it that is not yet reported. */
  apply?(desired: ShadowState, delta: ShadowState): Promise<Refusal[]> | Refusal[];
  reported?(): ShadowState;
  /** Its settings from an earlier shadow, which stay in force until the whole desired state is known. */
  saved?(): ShadowState;
  linkUp?(): void;
  linkDown?(): void;
  /** Called once everything else has started. */
  start?(): void;
  stop?(): Promise<void>;
}

export interface PartHost {
  clock: Clock;
  log: Logger;
  account: DeviceLogin;
  /** The readings that brokers have acknowledged since startup. */
  acknowledged: () => number;
  /** Call when `reported()` has changed. */
  report: () => void;
  /** Shows a state in `systemctl status` and the card's status file. */
  onStatus: (text: string) => void;
  /** Stops the shim in order, and starts it again. Undefined if it cannot restart itself. */
  restart: (() => void) | undefined;
}

export type OpenPart = (host: PartHost) => Promise<ShimPart> | ShimPart;

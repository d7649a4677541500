/* The messages between the shim and the child process that runs the user's program. Both are the same release, so they may change freely. */

import type { ErrorCode } from '../../core/base/errors/index.ts';
import type { Refusal, Secrets } from '../../core/device/link/index.ts';
import type { DeviceMeta, ShadowState, Values } from '../../core/protocol/index.ts';

/** What a started program offers, under its own names. */
export interface Description {
  /** Its metrics and switches. */
  fields: string[];
  metrics: NonNullable<DeviceMeta['metrics']>;
  switches: string[];
  methods: string[];
  /** The names of its secrets. */
  secrets?: readonly string[] | undefined;
  /** The present values. */
  settings: ShadowState;
}

/** The requests that the child serves. */
export interface Requests {
  /** Loads the program, runs its `start`, and turns its switches off. */
  start(given: {
    file: string;
    name: string;
    settings: ShadowState;
    secrets: Secrets | undefined;
  }): Promise<Description>;
  /** Starts the readings. */
  run(): void;
  /** The heartbeat, which carries the offset of mesh time from the machine's clock. */
  ping(offsetMs: number): void;
  /** Lets the next reading follow. */
  recorded(): void;
  call(method: string, params: Record<string, unknown>): Promise<unknown>;
  settings(desired: ShadowState): Promise<{ refused: Refusal[]; saved: ShadowState; current: ShadowState }>;
  /** Resolves with whether the switches are off. */
  stop(): Promise<boolean>;
}

export type Request = { id: number; name: keyof Requests; args: unknown[] };

export type ChildMessage =
  | { type: 'response'; id: number; result?: unknown; error?: { code: ErrorCode; message: string } }
  | { type: 'reading'; values: Values }
  /** `how` follows "The program". */
  | { type: 'failed' | 'skipped'; how: string };

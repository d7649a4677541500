import { Violation } from './violation.ts';
import type { Fault, FaultProfile } from './world/faults/index.ts';
import type { World } from './world/index.ts';

/** The inputs of one run, which is fully determined by the seed and the profile. */
export interface RunOptions {
  seed: string | number;
  profile: FaultProfile;
  /** Replaces the faults derived from the seed. */
  faults?: readonly Fault[];
  onLine?: (line: string) => void;
}

export interface RunResult {
  /** The violated invariant, if any. */
  violation: string | undefined;
  faults: readonly Fault[];
  /** Equal for identical runs. */
  hash: string;
  events: number;
  virtualMs: number;
  counts: Record<string, number>;
}

/** Runs `run`, and returns any error as text and appends it to the trace. A member's own exception is a violation too. */
export function violationOf<Message, Stored>(world: World<Message, Stored>, run: () => void): string | undefined {
  try {
    run();
    return undefined;
  } catch (error) {
    const violation = error instanceof Violation ? error.message : `a process stops: ${(error as Error).stack}`;
    world.trace.line(world.nowMs, '!', () => `VIOLATION: ${violation}`);
    return violation;
  }
}

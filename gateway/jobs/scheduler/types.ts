import type { Logger } from 'pino';
import type { FencingToken } from '../../../core/protocol/index.ts';

/** A recurring job that the site's leader runs. */
export interface Job {
  name: string;
  /** A cron expression in UTC. */
  schedule: string;
  /**
   * Runs the job once and resolves with a summary for display. It must stop soon after the signal aborts, tolerate running twice
   * for one due time after a leader change, and fence its writes with the token.
   */
  run(context: JobContext): Promise<string | undefined>;
}

export interface JobContext {
  fence: FencingToken;
  /** Aborts when this gateway loses leadership. */
  signal: AbortSignal;
  log: Logger;
  /** Whether the run was requested manually rather than scheduled. */
  isAskedFor: boolean;
  /** Reports how far a long run has come, as in `progress(3, 40, 'days')`. It may be called at any rate. */
  progress?: ((done: number, total: number, what: string) => void) | undefined;
}

/** Counts of job runs by outcome, since this gateway started. */
export interface JobCounters {
  succeeded: number;
  failed: number;
  /** Runs interrupted by a loss of leadership; the next leader repeats them. */
  cutShort: number;
  /** Due times skipped because the previous run was still in progress. */
  overlapped: number;
  /** Catch-up runs for due times missed before this leader took over. */
  madeUp: number;
  /** Runs not started or not recorded because there was a newer leader. */
  fenced: number;
}

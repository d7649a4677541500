import type { ErrorCode } from '../../../core/base/errors/index.ts';
import type { TimeReferenceStatus } from '../../../core/protocol/index.ts';

export type ReferenceSample = NonNullable<TimeReferenceStatus['lastSample']>;
export type ServerState = TimeReferenceStatus['servers'][number];
export type Unsubscribe = () => void;

/** The site leader's source of UTC. */
export interface TimeReference {
  /** Starts polling without waiting for a response. Idempotent. */
  start(): Promise<void>;
  /** Idempotent. No sample is emitted afterwards. */
  stop(): Promise<void>;
  onSample(listener: (sample: ReferenceSample) => void): Unsubscribe;
  state(): TimeReferenceStatus;
}

export interface ReferenceFault {
  code: ErrorCode;
  detail: string;
}

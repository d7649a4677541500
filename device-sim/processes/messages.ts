import type { ErrorCode } from '../../core/base/errors/index.ts';
import type { DeviceTls } from '../../core/device/tls/index.ts';
import type { Part } from '../fleet.ts';
import type { ImitatedMessage } from '../model/index.ts';
import type { Scenario } from '../scenario.ts';
import type { StatsSnapshot } from '../summary/index.ts';
import type { Truth } from '../truth/index.ts';

export type ToWorker =
  | { type: 'plan'; scenario: Scenario; part: Part; isChecked: boolean; tls: DeviceTls }
  | { type: 'start' }
  | { type: 'end'; timeoutMs: number }
  | { type: 'stop' };

export type FromWorker =
  | { type: 'planned'; devices: string[] }
  | { type: 'failed'; code: ErrorCode; message: string }
  | { type: 'problem'; device: string; code: ErrorCode; message: string }
  | { type: 'imitation'; first: ImitatedMessage }
  | { type: 'truth'; truth: Truth }
  | { type: 'counts'; snapshot: StatsSnapshot }
  | { type: 'finished' }
  | { type: 'ended' }
  /** The worker's last message. */
  | { type: 'stopped'; snapshot: StatsSnapshot };

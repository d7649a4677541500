import type { Clock } from '../../core/base/time/index.ts';
import type { DurableLog } from '../../core/base/wal/index.ts';
import type { InputDecoder } from '../../core/protocol/index.ts';
import type { GatewayConfig } from '../config.ts';
import type { SharedStore } from '../devices/live-state/index.ts';
import type { TimeSeriesStore } from '../outputs/index.ts';
import type { Recovered } from '../pipeline/checkpoint/index.ts';
import type { DeadLetterStore } from '../pipeline/dead-letters/index.ts';
import type { FeedClient } from '../pipeline/feed/index.ts';
import type { IntakeOptions, NameClaims } from '../pipeline/ingest/index.ts';
import type { BehindNoticesOptions } from '../pipeline/replication/index.ts';
import type { GatewayDeps } from './deps.ts';
import type { DeviceNotes, decodeOptionsOf } from './device-notes.ts';
import type { Features } from './features.ts';

export interface ReadingsOptions {
  config: GatewayConfig;
  deps: GatewayDeps;
  meshClock: Clock;
  timeZoneAt?: (receivedMs: number) => string;
  /** Whether mesh time is known yet. Default: always. */
  knowsTime?: () => boolean;
  buffer: DurableLog;
  recovered: Recovered;
  stores: readonly TimeSeriesStore[];
  /** Overrides how long the buffer waits before a sync. */
  syncMs?: number | undefined;
  /** How many of the leading `stores` serve queries: one by default, or the number of members in a store group. */
  asked?: number;
  /** The client for the stores that serve queries, if they form a store group. */
  group?: BehindNoticesOptions['group'] | undefined;
  /** Answers queries for all of the site's readings. */
  reader?: Pick<TimeSeriesStore, 'query'>;
  letters: DeadLetterStore;
  /** The machine's boot id. Without it, a crash cannot be distinguished from a power cut. */
  boot?: string;
  /** QoS 1 by default; rejects while the broker is unreachable. */
  publish: (topic: string, payload: string, retain: boolean, qos?: 0 | 1) => Promise<void>;
  /** Whether a topic has a subscriber or a retained message. */
  isInUse?: (topic: string) => boolean;
  devices: DeviceNotes;
  features?: Features;
  isRemoteSite?: (name: string) => boolean;
  urgentShards?: () => number[] | undefined;
  /** Decodes topics outside `mesh/v1`. */
  inputs?: InputDecoder;
  forkInputs?: () => InputDecoder;
  /** Holds what devices have declared, such as discovery messages, for `inputs` to decode with. */
  declarations?: SharedStore;
  accountsReady?: IntakeOptions['accountsReady'];
  claims?: NameClaims;
  sharedName?: ReturnType<typeof decodeOptionsOf>['sharedName'];
  feedClient: FeedClient;
  owns: (shard: number) => boolean;
  beforeCommit: () => unknown;
}

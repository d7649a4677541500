import type { Logger } from 'pino';
import type { SiteKeyRing } from '../../../../core/auth/index.ts';
import type { Random } from '../../../../core/base/random/index.ts';
import type { Clock, TimeTrust } from '../../../../core/base/time/index.ts';
import type { GatewayStatus } from '../../../../core/protocol/index.ts';
import type { LabelMirror } from '../../../admin/index.ts';
import type { Detector } from '../../../analytics/anomalies/index.ts';
import type { Consensus } from '../../../cluster/bootstrap/index.ts';
import type { Transport } from '../../../cluster/transport/index.ts';
import type { FleetState } from '../../../devices/live-state/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import type { DeviceNames } from '../../../edits/index.ts';
import type { Host, Notifications } from '../../notifications/index.ts';
import type { Report, SiteView } from '../core/index.ts';
import type { HeartbeatOptions } from '../delivery/heartbeat.ts';
import type { SourceOptions } from '../delivery/source.ts';
import type { InboxWriter } from '../evaluation/inbox-writer.ts';
import type { WatcherOptions } from '../evaluation/watcher.ts';
import type { NoDataOptions } from '../no-data/no-data.ts';
import type { Stall } from '../outages/stall.ts';
import type { EventArchive } from '../past/archive.ts';
import type { Descriptions } from '../state/declared-facts.ts';
import type { Directory } from '../state/directory.ts';
import type { Mirror } from '../state/mirror.ts';
import type { Fallback, FallbackOptions } from './fallback.ts';
import type { Loops } from './loops.ts';
import type { Reports } from './reports.ts';
import type { Role } from './role.ts';

export interface EngineInputs
  extends Pick<SourceOptions, 'publicUrl' | 'units' | 'people'>,
    Pick<NoDataOptions, 'reporting' | 'hasLogin' | 'hasExternalKv' | 'limitsOf' | 'leastLimitMs'>,
    Pick<WatcherOptions, 'probes' | 'saveLatest' | 'latest'>,
    Pick<FallbackOptions, 'disk' | 'isDiskUnwritable'> {
  site: string;
  gateway: string;
  timeZone: () => string | undefined;
  openNotifications: (host: Host) => Notifications;
  machines?: SiteView['machines'];
  sites?: SiteView['sites'];
  storage: HeartbeatOptions['storage'];
  /** Long-term alert history in the time-series store. Absent unless the store supports InfluxQL, which is needed to read text back. */
  archive?: EventArchive | undefined;
  keys: SiteKeyRing;
  agreement: Pick<Consensus, 'coordinator' | 'onLeadership' | 'onMembers'> & {
    transport: Pick<Transport, 'send' | 'onFrame' | 'onPeerUp' | 'isUp'>;
  };
  devices: Pick<FleetState['devices'], 'lastSeen'> & { entries(): Iterable<DeviceEntry | undefined> };
  entryOf: Directory['entryOf'];
  labels: LabelMirror;
  descriptions?: Descriptions;
  names: DeviceNames;
  bridgeOf: NonNullable<Directory['bridgeOf']>;
  /** How far the devices' last-seen times may be behind. */
  seenLagMs: number;
  detector: () => Pick<Detector, 'anomalyOf' | 'monitors'> | undefined;
  report: () => Promise<Omit<Report, 'gateway' | 'lagging' | 'role' | 'isEvaluating' | 'isStuck' | 'automations'>>;
  automationProblems: () => GatewayStatus['problems'];
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  trust?: TimeTrust | undefined;
  random: Random;
  log: Logger;
}

/** The inputs, and the parts that the engine's other parts share. */
export interface Parts extends Omit<EngineInputs, 'seenLagMs'> {
  /** The present `seenLagMs`, which shrinks after a start. */
  settleMs: () => number;
  mirror: Mirror;
  directory: Directory;
  loops: Loops;
  fallback: Fallback;
  reports: Reports;
  role: Role;
  writer: InboxWriter;
  stall: Stall;
  notifications: Notifications;
}

import type {
  AgreementStatus,
  ClockFault,
  ClockRow,
  DeliveryCounts,
  DeviceOutcome,
  ReadingAccount,
  TimeReferenceStatus,
} from '../../../core/protocol/index.ts';

/**
 * What the console's server tells the page: plain JSON, the same types on both sides. Durations and ages are in the unit
 * that the name ends in; `atMs` and `lastSeenMs` are wall ms of the server.
 */
export type PartState = 'up' | 'down' | 'unknown';

export interface LinkRow {
  peer: string;
  state: 'up' | 'connecting' | 'down' | 'refused';
  roundTripMs: number | null;
  backlogMessages: number;
  backlogBytes: number;
  /** Of the oldest that waits. */
  backlogAgeMs: number;
  sent: number;
  received: number;
  dropped: number;
}

export interface BrokerRow {
  id: string;
  address: string;
  state: PartState;
  /** Null until the broker has told its health. */
  health: {
    uptimeS: number;
    rssBytes: number;
    connections: number;
    retained: number;
    queued: number;
    refusedTotal: number;
    commitP99Ms: number;
    publishedPerS: number | null;
    /** It takes no clients any more. */
    isDraining: boolean;
    /** An error code while its journal refuses writes. */
    journalFault: string | null;
    problems: string[];
  } | null;
  links: LinkRow[];
}

export interface GatewayRow {
  id: string;
  address: string;
  state: PartState;
  /** Null until the gateway has answered once; afterwards the last that is known. */
  status: {
    uptimeS: number;
    brokerUp: boolean;
    storeUp: boolean;
    shards: number;
    storedPerS: number | null;
    bufferReadings: number;
    bufferBytes: number;
    /** It has no room on its disk, and takes nothing in. */
    isFull: boolean;
    /** Why it is unhealthy. */
    problems: string[];
    latencyP50Ms: number;
    latencyP99Ms: number;
    account: ReadingAccount;
    /** How it agrees with the others of the site; null when it takes no part. */
    agreement: AgreementStatus | null;
  } | null;
}

/** The time of the mesh, as the gateways that answer tell it. */
export interface TimeOverview {
  master: { id: string; term: number; round: number } | null;
  /** Where the master has UTC from; null when it has no reference outside. */
  reference: TimeReferenceStatus | null;
  rows: ClockRow[];
  faults: ClockFault[];
}

export interface StoreRow {
  address: string;
  state: PartState;
  roundTripMs: number | null;
  /** What the embedded stores have lost to damaged files. */
  problems?: string[];
}

export interface AccountRow extends ReadingAccount {
  /** sent = stored + buffered + rejected + dropped, with nothing missing or lost. */
  closed: boolean;
  /** Of the missing, those that have been so for too long to be on their way. */
  overdue: number;
  /** Gateways that did not answer; their last known figures are in the sums. */
  silent: string[];
  /** Gateways that have never answered, so that their figures are not in the sums. */
  unknown: string[];
}

/** Delivery accounting from the brokers on. */
export interface DeliveryRow {
  counts: DeliveryCounts;
  /** A journal is lost or unreachable, so more may have been received. */
  unknown: boolean;
  unreachable: string[];
  /** Unacknowledged losses, a sentence each. */
  openGaps: string[];
  hasDeadLetters: boolean;
  /** The devices with the most rejected, dropped or overwritten readings. */
  devices: DeviceOutcome[];
}

export interface DeadLetterRow {
  id: number;
  device: string;
  code: string;
  reason: string;
  topic: string;
  /** The start of the payload as text, with control characters shown as dots. */
  preview: string;
  payloadBytes: number;
  atMs: number;
  by: string;
}

/** GET /api/clock-offsets */
export interface ClockOffsets {
  atMs: number;
  /** [wall ms, ms ahead of mesh time], oldest first. */
  gateways: { id: string; points: [number, number][] }[];
}

/** Something that needs an operator's attention. */
export interface Problem {
  tone: 'warn' | 'bad';
  text: string;
  /** Where to look: the nodes, the delivery of readings, or the devices in that state. */
  subject: 'cluster' | 'delivery' | 'offline' | 'silent';
}

export interface Overview {
  site: string;
  tone: 'ok' | 'warn' | 'bad';
  /** The state of the mesh in words, the worst first. */
  words: string[];
  /** The worst first. */
  problems: Problem[];
  devices: { total: number; online: number; silent: number; offline: number; forgotten: number };
  readingsPerS: number;
  /** Messages that were no reading, since the console started. */
  unreadable: number;
  /** The broker that the console listens to; null while there is none. */
  listeningTo: string | null;
  brokers: BrokerRow[];
  gateways: GatewayRow[];
  /** Null when no gateway takes part in it. */
  time: TimeOverview | null;
  store: StoreRow;
  account: AccountRow;
  delivery: DeliveryRow | null;
  deadLetters: { total: number; newest: DeadLetterRow[] };
}

export type DeviceState = 'online' | 'silent' | 'offline';

export interface DeviceRow {
  id: string;
  /** The label, or else the name that the device reports, or else its id. */
  name: string;
  /** The location, or else the area that the device reports. */
  area: string | null;
  /** As an operator set them. */
  label?: string;
  location?: string;
  model: string | null;
  source: 'simulated' | 'replay' | 'sensor' | 'unknown';
  state: DeviceState;
  lastSeenMs: number | null;
  /** The device's own stamp of its last reading. */
  tsMs: number | null;
  /** Mean time between readings. */
  intervalMs: number | null;
  /** Those that arrived while the console was in use. */
  readings: number;
  /** By metric; null while its sensor is unavailable. */
  values: Readonly<Record<string, number | boolean | string | null>>;
  /** The end of its history, while it has only imported readings. */
  importedUntilMs?: number;
  /** The metrics whose value is not known to be from the last reading. */
  older?: string[];
  /** Of metrics outside the metric table. */
  units?: Readonly<Record<string, string>>;
  /** The course of one metric over the last minutes, oldest first. */
  spark: { metric: string; values: number[] } | null;
}

export type DeviceShow = 'all' | DeviceState;

export const DEVICE_SORTS = ['id', 'name', 'location', 'state', 'lastSeen', 'interval'] as const;
export type DeviceSort = (typeof DEVICE_SORTS)[number];

/** One page of the device list. */
export interface DeviceView {
  /** Words that must all occur in the id, label, location or metadata. */
  query: string;
  /** Only these ids, separated by commas. */
  ids?: string | undefined;
  show: DeviceShow;
  limit: number;
  offset?: number;
  /** Default: id. Devices without the value come last in either order. */
  sort?: DeviceSort;
  order?: 'asc' | 'desc';
}

export interface DeviceList {
  /** Devices that match, of which rows holds one page. */
  matched: number;
  rows: DeviceRow[];
}

/** GET /api/mesh */
export interface MeshSnapshot extends DeviceList {
  atMs: number;
  overview: Overview;
}

/** One event of GET /api/stream. Whatever is left out has not changed. */
export interface MeshDelta {
  atMs: number;
  overview?: Overview;
  matched?: number;
  /** The ids of the rows that match, in order. */
  order?: string[];
  rows?: DeviceRow[];
}

/** GET /api/history */
export interface History {
  device: string;
  metric: string;
  bucketMs: number;
  /** [wall ms, mean] in order of time. */
  points: [number, number][];
  /** From the store, such as that data in the range is damaged. */
  warnings?: string[];
}

/** What every refusal of the API looks like. */
export interface ApiFault {
  code: string;
  message: string;
  remedy: string;
}

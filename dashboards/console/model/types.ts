import type { ErrorFacts } from '../../../core/base/errors/index.ts';
import type { AutomationFault } from '../../../core/protocol/automations/automation-facts.ts';
import type { SwitchView } from '../../../core/protocol/automations/automations.ts';
import type { DeviceSort } from '../../../core/protocol/devices/listing.ts';
import type {
  ClockFault,
  ClockRow,
  ConsensusStatus,
  DeliveryCounts,
  DeviceOutcome,
  FieldRole,
  ReadingAccount,
  TimeReferenceStatus,
} from '../../../core/protocol/index.ts';
import type { SilenceLimit } from '../../../core/protocol/liveness/index.ts';
import type { ClockAverage } from '../../../core/protocol/status/clock-status.ts';

/** JSON types shared by the console's server and page. `atMs` and `lastSeenMs` are the server's wall time. */
export type PartState = 'up' | 'down' | 'unknown';

export interface LinkRow {
  peer: string;
  state: 'up' | 'connecting' | 'down' | 'refused';
  roundTripMs: number | null;
  backlogMessages: number;
  backlogBytes: number;
  /** Age of the oldest queued message. */
  backlogAgeMs: number;
  sent: number;
  received: number;
  dropped: number;
}

export interface BrokerRow {
  id: string;
  address: string;
  state: PartState;
  /** Null until the broker's first health report. */
  health: {
    uptimeS: number;
    rssBytes: number;
    connections: number;
    retained: number;
    queued: number;
    refusedTotal: number;
    commitP99Ms: number;
    publishedPerS: number | null;
    isDraining: boolean;
    /** An error code while its journal refuses writes. */
    journalFault: string | null;
    problems: string[];
    deviceProblems?: string[] | undefined;
  } | null;
  links: LinkRow[];
}

export interface GatewayRow {
  id: string;
  address: string;
  state: PartState;
  /** The last known status; null until the gateway's first response. */
  status: {
    uptimeS: number;
    brokerUp: boolean;
    storeUp: boolean;
    /** Stores that it cannot write to. With replicas, `storeUp` may be true nonetheless. */
    storesDown: number;
    shards: number;
    storedPerS: number | null;
    bufferReadings: number;
    bufferBytes: number;
    /** The gateway's disk is full, so it has stopped ingesting. */
    isFull: boolean;
    problems: string[];
    /** Those of `problems` that a dead machine would explain. */
    symptoms?: string[] | undefined;
    /** Faults of the devices that it polls or switches. */
    deviceProblems: string[];
    /** The facts of those `deviceProblems` that concern an automation, by their text. */
    automationFaults?: Record<string, AutomationFault[]>;
    latencyP50Ms: number;
    latencyP99Ms: number;
    account: ReadingAccount;
    agreement: ConsensusStatus;
  } | null;
}

export interface TimeOverview {
  master: { id: string; term: number; round: number } | null;
  /** The master's external UTC source, or null. */
  reference: TimeReferenceStatus | null;
  lastAverage?: ClockAverage | undefined;
  /** `systemOffsetMs` is the machine's system clock minus mesh time. */
  rows: (ClockRow & { systemOffsetMs: number })[];
  faults: ClockFault[];
}

/** A gateway's CRDT replica, compared with those that it is connected to. */
export interface ReplicaRow {
  id: string;
  state: 'converged' | 'syncing' | 'diverged' | 'cut off' | 'only replica' | 'unknown' | 'no response';
  /** The overdue writes of a replica that is syncing. */
  behind?: number;
}

export interface StoreRow {
  address: string;
  state: PartState;
  roundTripMs: number | null;
  /** Data lost to damaged files in the embedded stores. */
  problems?: string[];
}

export interface AccountRow extends ReadingAccount {
  /** True if the counts balance: sent = stored + buffered + rejected + dropped, with nothing missing or lost. */
  closed: boolean;
  /** Readings missing for too long to be in flight. */
  overdue: number;
  /** Unreachable gateways; the sums include their last known figures. */
  silent: string[];
  /** Gateways that have never responded; the sums exclude them. */
  unknown: string[];
}

export interface DeliveryRow {
  counts: DeliveryCounts;
  /** True if a broker's journal is lost or unreachable, so that more readings may have been received than were counted. */
  unknown: boolean;
  unreachable: string[];
  /** One sentence for each data loss that no operator has acknowledged yet. */
  openGaps: string[];
  /** The devices, as site/device, whose own report is among them. */
  lostBy: string[];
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

export interface Problem {
  tone: 'warn' | 'bad';
  text: string;
  /** Where the user should look: the nodes, the delivery of readings, all devices, the offline or silent devices, or a hub's sites. */
  subject: 'cluster' | 'delivery' | 'devices' | 'offline' | 'silent' | 'sites';
  /** Only for a machine that is down: its node's name, and what to do. */
  node?: string;
  remedy?: string;
  /** Only for an automation's problem: the facts from which the page words it, with labels. */
  faults?: AutomationFault[] | undefined;
}

export interface Overview {
  site: string;
  tone: 'ok' | 'warn' | 'bad';
  /** A summary of the mesh's state, worst first. */
  words: string[];
  /** Worst first. */
  problems: Problem[];
  /** `tests` counts the simulated devices without a location. `isFleet`: the view lists no devices, and they would not fit on Home. */
  devices: Record<DeviceState | 'total' | 'forgotten', number> & { tests?: number; isLoading?: true; isFleet?: true };
  /** Only at a hub: the number of sites by health status, such as `ok` or `silent`. Empty for a user with restricted access. */
  sites?: Record<string, number> | undefined;
  readingsPerS: number;
  /** Unparsable health reports and dead letters since the console started. */
  unreadable: number;
  /** The broker that the console subscribes on, or null. */
  listeningTo: string | null;
  /** Only under `lattice serve`: each machine, with the ids of its broker, gateway and store. */
  nodes?: { name: string; hostname: string; parts: string[] }[] | undefined;
  brokers: BrokerRow[];
  gateways: GatewayRow[];
  /** Null if no gateway takes part in clock sync. */
  time: TimeOverview | null;
  replicas: ReplicaRow[];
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
  /** The label and location are set by an operator. */
  label?: string;
  location?: string;
  attributes?: Record<string, string>;
  model: string | null;
  firmware?: string;
  source: 'simulated' | 'replay' | 'sensor' | 'unknown';
  /** A device of `lattice sim`. */
  isSimulated?: true;
  /** It has its own login, from `lattice device add`. */
  hasAccount?: true;
  /** An account that only publishes for other devices, such as zigbee2mqtt's. It is in no count of devices. */
  isHub?: true;
  /** A user has marked the device as temporarily out of use, so it is not counted as silent or offline. */
  isAway?: true;
  state: DeviceState;
  lastSeenMs: number | null;
  tsMs: number | null;
  silence?: SilenceLimit | undefined;
  /** The usual time between readings. */
  intervalMs: number | null;
  /** Messages with readings that arrived while a page showed the device. */
  readings: number;
  /** By metric; null while its sensor is unavailable. */
  values: Readonly<Record<string, number | boolean | string | null>>;
  /** End of the device's history, if it has only imported readings. */
  importedUntilMs?: number;
  /** The metrics whose value is not known to be from the last reading. */
  older?: string[];
  /** Units of the metrics that are not in the metric table. */
  units?: Readonly<Record<string, string>>;
  /** By metric, the unit `Δ°C` for a temperature difference, or `?°C` for a possible one. Neither converts to °F like a temperature. */
  markedUnits?: Readonly<Record<string, string>>;
  /** The labels that an operator has given to metrics. */
  labels?: Readonly<Record<string, string>>;
  /** The words to display for true and false, such as `open/closed`, by metric name. */
  states?: Readonly<Record<string, string>>;
  /** The roles that the device declares or an operator has set. `orderMetrics` derives the others from their names. */
  roles?: Readonly<Record<string, FieldRole | 'gauge'>>;
  /** The main metric's values over the last minutes, oldest first. */
  spark: { metric: string; values: number[] } | null;
}

/** A device's main gauge today, which lasts from `fromMs` to `toMs` in the site's time zone. */
export interface DeviceDay {
  metric: string;
  fromMs: number;
  toMs: number;
  /** The extremes of the stored readings; absent if there are none today. */
  low?: number;
  high?: number;
  last24h?: { low: number; high: number } | undefined;
  /** Quarter-hour means over the last 24 hours, oldest first. */
  trend: number[];
}

/** An element of GET /api/tiles. */
export interface TileData {
  row: DeviceRow;
  day?: DeviceDay | undefined;
  /**
   * Today's consumption for each cumulative counter, such as energy, among the metrics that the tile features. `toMs` is the end of today
   * in the site's time zone. `notes` has data quality flags, such as `partial`.
   */
  amounts?: { metric: string; amount: number; notes: string; toMs: number }[] | undefined;
  /** The device's outputs that are under a manual override. Only a board's tiles have this field. */
  overrides?: Pick<SwitchView, 'switch' | 'state' | 'overrideUntilMs'>[] | undefined;
}

export const HOME_TILES = 60;
export const DEVICE_SHOWS = ['all', 'online', 'silent', 'offline', 'not-online', 'alarm', 'never'] as const;

export interface DeviceView {
  /** Words that must all occur in the id, label, location, attributes or metadata, followed by terms such as `type=freezer`. */
  query: string;
  /** Only the devices in this location, or without one if it is blank. */
  location?: string | undefined;
  /** `low`, or a percentage that the charge is below. */
  battery?: 'low' | number | undefined;
  /** Lists nothing if the devices would not fit on Home. */
  fleet?: 'omit' | undefined;
  /** Only these ids, separated by commas. */
  ids?: string | undefined;
  show: (typeof DEVICE_SHOWS)[number];
  /** Omits simulated devices without a location, or lists them last. */
  tests?: 'omit' | 'last' | undefined;
  limit: number;
  offset?: number;
  /** Default: id. Devices without the value come last in either order. */
  sort?: DeviceSort;
  order?: 'asc' | 'desc';
}

export interface DeviceList {
  /** Total matches; `rows` holds one page of them. */
  matched: number;
  rows: DeviceRow[];
}

/** GET /api/mesh */
export interface MeshSnapshot extends DeviceList, Pick<MeshDelta, 'isDeviceHidden'> {
  atMs: number;
  overview: Overview;
  /** The row of the query's `device`, whether or not it is in the list. */
  device?: DeviceRow | undefined;
}

/** One event of GET /api/stream. Omitted fields are unchanged. */
export interface MeshDelta {
  atMs: number;
  overview?: Overview;
  matched?: number;
  /** The ids of the rows that match, in order. */
  order?: string[];
  rows?: DeviceRow[];
  /** The stream's `device` has left the user's scope. */
  isDeviceHidden?: true;
}

export interface ApiFault {
  code: string;
  message: string;
  remedy: string;
  facts?: ErrorFacts | undefined;
}

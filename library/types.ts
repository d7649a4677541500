/* The options and results of the library's functions. The build generates the package's types from these and the source. */
import type { LatticeError } from '../core/base/errors/index.ts';
import type { DeviceMethod, DeviceSettings } from '../core/device/definition/types.d.ts';

export type * from '../core/device/definition/types.d.ts';

/** A reading's values by metric name. `null` means that the sensor is unavailable. */
export type Values = Record<string, number | boolean | string | null>;
export type Json = number | boolean | string | null | Json[] | { [key: string]: Json };
export type Settings = Record<string, Exclude<Json, null>>;

/** The keys are those of `lattice device add --json` and `lattice user add --json`, whose other keys are accepted and ignored. */
export interface Login {
  /** A broker, such as `mqtt://192.168.1.10:1883`, or several separated by spaces. Once connected, it learns the site's others. */
  url?: string | undefined;
  urls?: readonly string[] | undefined;
  /** Preferred to the same brokers' plaintext URLs. */
  tlsUrls?: readonly string[] | undefined;
  username?: string | undefined;
  password?: string | undefined;
  /** The CA that signed the brokers' certificates, as PEM. Default: the public CAs. Operators and staff need it on another machine. */
  ca?: string | undefined;
  caFile?: string | undefined;
  /** A client certificate and its private key, as PEM, instead of a password. */
  certificate?: string | undefined;
  key?: string | undefined;
  certFile?: string | undefined;
  keyFile?: string | undefined;
}

export interface DeviceOptions<S extends object = Settings> extends Login {
  /** The `Topic` that `lattice device add` prints. It names the site and the device. */
  topic?: string | undefined;
  /** Required without `topic`. */
  site?: string | undefined;
  /** Default: from `topic`, or else the username. */
  device?: string | undefined;
  /** Holds unsent readings and the settings. Default: `~/.local/state/lattice/devices/DEVICE@SITE`. */
  dataDir?: string | undefined;
  /** The disk buffer's limit, beyond which the oldest readings are dropped and reported. Default: 64 MiB. */
  bufferBytesMax?: number | undefined;
  /** `mesh` synchronizes timestamps with the site, and `system` trusts this machine's clock. Default: `mesh`. */
  time?: 'mesh' | 'system' | undefined;
  /** If no broker responds, search by mDNS for the site whose CA is `ca` or `caFile`. Default: true. */
  discovery?: boolean | undefined;
  /** What operators can run with `lattice device call`. Each call runs at most once, and returns JSON or throws. */
  methods?: Record<string, DeviceMethod> | undefined;
  /** What operators can change with `lattice shadow set`, with the defaults. A new value must have its default's type. */
  settings?: S | undefined;
  /**
   * Called once for each setting that an update changes, before it is saved. `settings` has all of the update's new values, and `changed`
   * names the setting. Throw to refuse that setting.
   */
  onSettings?: ((settings: Readonly<S>, changed: string) => unknown) | undefined;
}

export interface RunOptions<S extends object = Settings>
  extends Omit<DeviceOptions, 'methods' | 'settings' | 'onSettings'> {
  /** Replaces some of the definition's defaults. */
  settings?: Partial<DeviceSettings<S>> | undefined;
  /** Runs the definition's simulation instead of its hardware, as in a test. Default: false. */
  isSimulated?: boolean | undefined;
  /** Makes the device's random numbers repeatable. */
  seed?: string | number | undefined;
}

export interface Events {
  online: [broker: string];
  /** The connection was lost or cannot be made: UNREACHABLE, AUTH_FAILED, CERTIFICATE_INVALID or CLIENT_MOVED. Retries continue. */
  offline: [error: LatticeError];
  /** Any other problem, such as SHIM_RING_FULL for readings dropped from a full buffer, or SESSION_QUEUE_FULL for those of a session. */
  warning: [error: LatticeError];
}

export interface Connection {
  readonly isOnline: boolean;
  /** A listener that is added right after connecting also gets the outcome of that attempt. */
  on<Name extends keyof Events>(event: Name, listener: (...args: Events[Name]) => void): this;
  off<Name extends keyof Events>(event: Name, listener: (...args: Events[Name]) => void): this;
}

/** Numbers of readings. Only `buffered` includes those of earlier runs that are still on disk, unsent. */
export interface Counts {
  recorded: number;
  acknowledged: number;
  buffered: number;
  dropped: number;
}

export interface Device<S extends object = Settings> extends Connection {
  readonly site: string;
  readonly name: string;
  readonly dataDir: string;
  readonly settings: Readonly<S>;
  /**
   * Resolves once the reading is synced to this machine's disk, online or not; it then reaches the site even after a crash.
   * NaN counts as `null`, and `undefined` is left out. `time` is a Date or Unix ms; the default is now.
   * Rejects with a READING_ code, DISK_FULL or DISK_FAILED.
   */
  record<V extends object & { [Name in keyof V]: Values[string] | undefined }>(
    values: V,
    time?: Date | number,
  ): Promise<void>;
  counts(): Counts;
  /** While online, sends the buffered readings for up to `timeoutMs` (default: 15 s). The next run sends the rest. Idempotent. */
  close(options?: { timeoutMs?: number }): Promise<Counts>;
}

export interface SubscribeOptions extends Login {
  /** Default: every site. */
  site?: string | undefined;
  /** Default: every device that the account may read. */
  devices?: readonly string[] | undefined;
  /** Names a persistent session, in which the site queues readings while this subscriber is offline. Its queue is limited, and a `warning` reports what it misses. To get every reading, use `site.consume`. */
  session?: string | undefined;
}

/** A reading as it is stored: decoded, in the standard units, and calibrated. */
export interface Reading<T = Values> {
  site: string;
  device: string;
  time: Date;
  values: T;
}

/** A reading is acknowledged when the loop asks for the next one. Leaving the loop closes the subscription. */
export interface Subscription<T = Values> extends Connection, AsyncIterable<Reading<T>> {
  /** Disconnects and ends the loop. Idempotent. */
  close(): Promise<void>;
}

export interface ApiLogin extends Login {
  /** A gateway's HTTP API, such as `http://192.168.1.10:8181`. With `ca` or `caFile`, it is reached over TLS. */
  apiUrl?: string | undefined;
  /** Further gateways, tried in turn. */
  apiUrls?: readonly string[] | undefined;
}

export interface HistoryOptions extends ApiLogin {
  /** On a hub, a connected site. Default: the gateway's own. */
  site?: string | undefined;
  /** Names or `*` patterns. Default: all that the account may read. */
  devices?: readonly string[] | undefined;
  metrics?: readonly string[] | undefined;
  /** A Date, Unix ms, or text such as `7d` (ago), `today` or `2026-03-29`, in the site's time zone. Default: the first reading. */
  from?: Date | number | string | undefined;
  /** Not included. Default: no limit. */
  to?: Date | number | string | undefined;
  /** Aborts the request. */
  signal?: { readonly aborted: boolean } | undefined;
}

export interface AggregateOptions extends HistoryOptions {
  /** The period, such as `15m`, `1h`, `1d`, `1w` or `1mo`. The range is widened to whole periods. */
  every: string;
}

export interface ConsumptionOptions extends AggregateOptions {
  consumption: true;
  /** Adds `cost` and `currency`, from the site's prices. Default: false. */
  cost?: boolean | undefined;
}

export interface History<Row> {
  /** By device, then by metric if they are periods, then oldest first. */
  rows: Row[];
  /** The site's time zone, in which days and months begin. */
  timeZone: string;
  /** Why the rows may be incomplete, such as a name that matches nothing or readings that have expired. */
  warnings: string[];
}

/** The store keeps a boolean as 1 or 0. */
type Stored<Value> = Value extends boolean ? number : Value;

export interface StoredReading<T = Values> {
  device: string;
  time: Date;
  values: { -readonly [Name in keyof T]?: Stored<T[Name]> | null };
}

export interface Period {
  device: string;
  metric: string;
  /** The start of the period. */
  time: Date;
  /** Empty if it is unknown. */
  unit: string;
  /** Why a figure may be inexact, such as `partial` or `reset`; see docs/consumption.md. */
  notes: string[];
}

export interface Aggregate extends Period {
  min: number | null;
  /** Weighted by time. */
  mean: number | null;
  max: number | null;
  count: number;
  /** The share of the period outside gaps, from 0 to 1. */
  coverage: number | null;
}

/** `null` means unknown, or not applicable. */
export interface Consumption extends Period {
  /** For a net meter, `import` minus `export`. */
  consumption: number | null;
  import: number | null;
  export: number | null;
  cost: number | null;
  currency: string | null;
}

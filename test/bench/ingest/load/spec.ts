/** The devices and their brokers. */
export interface FleetSpec {
  /** Connections are spread over these brokers round-robin. */
  ports: readonly number[];
  /** If set, clients use TLS. */
  ca?: string | undefined;
  username: string;
  password: string;
  site: string;
  devices: readonly string[];
  connections: number;
  /** Publish nested Tasmota telemetry on its default topics. */
  isTasmota?: boolean;
}

/** One period of publishing, with all devices evenly spaced in turn. */
export interface Stretch {
  /** The devices' boot id; sequence numbers start at 1. Undefined for plain readings. */
  boot: string | undefined;
  /** When the first reading is due, wall time. */
  startMs: number;
  perSecond: number;
  durationMs: number;
}

export interface Published {
  sent: number;
  acknowledged: number;
}

export type ToLoad = { type: 'open'; spec: FleetSpec } | { type: 'publish'; stretch: Stretch };
export type FromLoad =
  { type: 'open' } | { type: 'published'; published: Published } | { type: 'failed'; reason: string };

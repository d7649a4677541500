/** Who publishes, and where. */
export interface FleetSpec {
  /** Connections are dealt out to these brokers in turn. */
  ports: readonly number[];
  /** Clients then use TLS. */
  ca?: string | undefined;
  username: string;
  password: string;
  site: string;
  devices: readonly string[];
  connections: number;
  /** Publish nested Tasmota telemetry on its default topics. */
  isTasmota?: boolean;
}

/** What is published in one go: every device in turn, evenly. */
export interface Stretch {
  /** One life of the devices: they number their readings from 1 on. Undefined for plain readings. */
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
  | { type: 'open' }
  | { type: 'published'; published: Published }
  | { type: 'failed'; reason: string };

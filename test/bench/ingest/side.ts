/** A store that can be queried through InfluxDB's HTTP API. */
export interface Store {
  store: { url: string; db: string };
  username: string;
  password: string;
}

/** A running pipeline from device to store. */
export interface Side extends Store {
  name: string;
  /** The brokers' ports. */
  ports: readonly number[];
  /** Clients use TLS, and trust this CA. */
  ca?: string | undefined;
  /** The PIDs of the pipeline's processes, without their children. */
  pids: number[];
  stop(): Promise<void>;
}

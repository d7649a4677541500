/** Where what was stored can be read, by InfluxDB's HTTP API. */
export interface Store {
  store: { url: string; db: string };
  username: string;
  password: string;
}

/** A whole way from a device to a store, running. */
export interface Side extends Store {
  name: string;
  /** Of its brokers. */
  ports: readonly number[];
  /** Clients use TLS, and trust this CA. */
  ca?: string | undefined;
  /** Its processes, without their children. */
  pids: number[];
  stop(): Promise<void>;
}

/** What the Connect page shows. It has no secrets. */
export interface ConnectView {
  /** The MQTT URLs, the preferred one first. */
  brokers: string[];
  /** For web pages: MQTT over WebSocket, and a gateway's HTTP API. */
  webSocket: string | undefined;
  api: string | undefined;
  topic: string;
  ca: string | undefined;
  isLoopback: boolean;
  /** Only for operators, since they may contain the server's paths. */
  commands: Record<'sim' | 'addUser' | 'push', string> | undefined;
  /** Undefined for a store that the dashboards cannot query. */
  grafana: GrafanaView | undefined;
}

export interface GrafanaView {
  type: 'InfluxDB' | 'Prometheus';
  /** By their labels in Grafana's form. */
  fields: Record<string, string>;
  ca: string | undefined;
  isLoopback: boolean;
  /** The name of an external store, which has its own accounts. */
  external: string | undefined;
  dashboards: { uid: string; title: string }[];
}

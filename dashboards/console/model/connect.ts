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

/** The addresses for a login that can change the site, which needs TLS from another machine. */
export function overTls(view: ConnectView): ConnectView {
  const { ca, grafana } = view;
  if (view.isLoopback || ca === undefined) return view;
  const secure = (url = ''): string => url.replace(/^(ws|http):/, '$1s:');
  const source = grafana &&
    !grafana.external && { ...grafana, ca, fields: { ...grafana.fields, URL: secure(grafana.fields['URL']) } };
  const brokers = view.brokers.filter((url) => url.startsWith('mqtts:'));
  return { ...view, brokers, webSocket: secure(view.webSocket), api: secure(view.api), grafana: source || grafana };
}

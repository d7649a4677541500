/** Brokers journal the writes of InfluxDB clients here. No MQTT client can use `lattice/v1/`, and unlike `$` topics it is federated. */
export function influxTopic(site: string, account: string, device: string): string {
  return `lattice/v1/${site}/influxdb/${account}/${device}`;
}

export function parseInfluxTopic(topic: string): { account: string; device: string } | undefined {
  const [, account, device] = /^lattice\/v1\/[^/]+\/influxdb\/([^/]+)\/([^/]+)$/.exec(topic) ?? [];
  return account && device ? { account, device } : undefined;
}

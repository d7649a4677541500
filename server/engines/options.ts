export const STORE_DRIVERS = ['influx', 'influx2', 'influx3', 'victoriametrics', 'line-protocol'] as const;

export interface EngineOptions {
  store?: string | undefined;
  storeDriver?: (typeof STORE_DRIVERS)[number] | undefined;
  storeQueryUrl?: string | undefined;
  storeDatabase?: string | undefined;
  storeOrg?: string | undefined;
  etcd?: string | undefined;
  zookeeper?: string | undefined;
  forceLayout?: boolean | undefined;
}

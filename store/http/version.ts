import { PROTOCOL_HEADER, PROTOCOL_VERSION } from '../../core/protocol/versions.ts';

/** The emulated InfluxDB version; Grafana and the npm client check it. */
export const INFLUXDB_VERSION = '1.8.10';

export const INFLUXDB_HEADERS = {
  'x-influxdb-version': INFLUXDB_VERSION,
  'x-influxdb-build': 'Lattice',
  [PROTOCOL_HEADER]: String(PROTOCOL_VERSION),
} as const;

/** The emulated InfluxDB version; Grafana and the npm client check it. */
export const INFLUXDB_VERSION = '1.8.10';

export const INFLUXDB_HEADERS = { 'x-influxdb-version': INFLUXDB_VERSION, 'x-influxdb-build': 'Lattice' } as const;

export { DASHBOARDS, INFLUXDB_DASHBOARDS, VICTORIAMETRICS_DASHBOARDS } from './dashboards.ts';
export { generatedFiles } from './files.ts';

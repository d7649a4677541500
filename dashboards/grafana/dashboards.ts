import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { daily } from './boards/daily.ts';
import { device } from './boards/device.ts';
import { fleet } from './boards/fleet.ts';
import { brokers, gateways } from './boards/nodes.ts';
import { time } from './boards/time.ts';
import type { Dialect } from './dialects/dialect.ts';
import { embedded } from './dialects/embedded.ts';
import { influxdb } from './dialects/influxdb.ts';
import { metricsql } from './dialects/metricsql.ts';

const setOf = (readings: Dialect, health = readings): readonly Dashboard[] => [
  ...[fleet, device, daily].map((board) => board(readings)),
  ...[gateways, brokers, time].map((board) => board(health)),
];

export const DASHBOARDS = setOf(embedded, influxdb);
export const INFLUXDB_DASHBOARDS = setOf(influxdb);
export const VICTORIAMETRICS_DASHBOARDS = setOf(metricsql);

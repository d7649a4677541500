import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { daily } from './boards/daily.ts';
import { device } from './boards/device.ts';
import { fleet } from './boards/fleet.ts';
import { brokers, gateways } from './boards/nodes.ts';
import { time } from './boards/time.ts';
import { influxql } from './dialects/influxql.ts';
import { metricsql } from './dialects/metricsql.ts';

const BOARDS = [fleet, device, daily, gateways, brokers, time];

export const DASHBOARDS: readonly Dashboard[] = BOARDS.map((board) => board(influxql));

export const VICTORIAMETRICS_DASHBOARDS: readonly Dashboard[] = BOARDS.map((board) => board(metricsql));

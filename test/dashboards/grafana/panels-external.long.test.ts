import { afterAll, beforeAll } from 'vitest';
import { systemClock } from '../../../core/time/index.ts';
import { createStore, storeTargetSchema, type TimeSeriesStore } from '../../../gateway/outputs/index.ts';
import { ask, PASSWORD, startInfluxd, startVictoriaMetrics, type TestServer, USERNAME } from '../../store/servers.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { panelSuite } from '../support/panel-suite.ts';

let server: TestServer;
let writer: TimeSeriesStore;

const writerOf = (target: object): TimeSeriesStore =>
  createStore(storeTargetSchema.parse({ url: server.url, timeoutMs: 60_000, ...target }), { clock: systemClock });

async function stop(): Promise<void> {
  await writer?.close();
  await server?.stop();
}

describeWithPeers('dashboards over InfluxDB', ['influxd'], () => {
  beforeAll(async () => {
    server = await startInfluxd();
    writer = writerOf({ driver: 'influx', username: USERNAME, password: PASSWORD });
    const q = `CREATE DATABASE lattice; CREATE USER grafana WITH PASSWORD '${PASSWORD}'; GRANT READ ON lattice TO grafana`;
    await ask(server.url, { q });
  });
  afterAll(stop);

  panelSuite('influxql', () => ({ writer, reader: { url: server.url, username: 'grafana', password: PASSWORD } }));
});

describeWithPeers('dashboards over VictoriaMetrics', ['victoria-metrics'], () => {
  beforeAll(async () => {
    server = await startVictoriaMetrics('-retentionPeriod=2y');
    writer = writerOf({ driver: 'victoriametrics' });
  });
  afterAll(stop);

  panelSuite('metricsql', () => ({ writer, reader: { url: server.url } }));
});

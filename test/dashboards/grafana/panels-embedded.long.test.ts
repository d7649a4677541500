import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { hashPassword } from '../../../core/auth/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import { createStore, storeTargetSchema, type TimeSeriesStore } from '../../../gateway/outputs/index.ts';
import { PASSWORD, startEmbedded, type TestServer, USERNAME } from '../../store/servers.ts';
import { checkPanels } from '../support/check-panels.ts';
import { panelSuite } from '../support/panel-suite.ts';

describe('dashboards over the embedded store', () => {
  let server: TestServer;
  let writer: TimeSeriesStore;

  beforeAll(async () => {
    const passwordHash = await hashPassword(PASSWORD);
    const accounts = [
      { username: USERNAME, passwordHash, role: 'operator' },
      { username: 'grafana', passwordHash, role: 'reader' },
    ];
    server = await startEmbedded({ accounts });
    const target = storeTargetSchema.parse({ url: server.url, username: USERNAME, password: PASSWORD });
    writer = createStore(target, { clock: systemClock });
  });

  afterAll(async () => {
    await writer?.close();
    await server?.stop();
  });

  panelSuite('influxql', () => ({ writer, reader: { url: server.url, username: 'grafana', password: PASSWORD } }));

  it('checkPanels reports the panels without data', async () => {
    const empty = async (nowMs: number) => {
      const results = await checkPanels((statement) => writer.query(statement), {
        nowMs,
        spanMs: 6 * 3_600_000,
        choices: { device: 'hub.1' },
      });
      expect(results.filter(({ fault }) => fault !== undefined)).toEqual([]);
      return results.filter(({ values }) => values === 0);
    };
    expect(await empty(Date.now())).toEqual([]);
    expect((await empty(Date.UTC(2001, 0))).length).toBeGreaterThan(60);
  });
});

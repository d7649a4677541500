import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { loginPassword } from '../../../core/auth/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { DASHBOARDS } from '../../../dashboards/grafana/dashboards.ts';
import { createStore, storeTargetSchema } from '../../../gateway/outputs/index.ts';
import { startStore, storeConfigSchema } from '../../../store/index.ts';
import { queriesOf } from '../support/check-panels.ts';
import { SITE, SITE_KEY } from '../support/mesh.ts';

/** Twenty seconds into a minute. */
const NOW_MS = Math.floor(Date.now() / 60_000) * 60_000 - 40_000;

it.each([0, -900, 900])('shows the readings per minute, also in a browser whose clock is %i ms off', async (offMs) => {
  const clock = { ...systemClock, wallMs: () => NOW_MS };
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-minute-'));
  const config = storeConfigSchema.parse({ site: SITE, dataDir, listen: { port: 0 }, siteKey: SITE_KEY });
  const service = await startStore(config, { clock, log: pino({ level: 'silent' }) });
  const credentials = { username: 'gateway-1', password: loginPassword(SITE_KEY, 'gateway', 'gateway-1') };
  const store = createStore(storeTargetSchema.parse({ url: service.detail.url, ...credentials }), { clock });
  onTestFinished(async () => {
    await store.close();
    await service.stop();
    rmSync(dataDir, { recursive: true, force: true });
  });
  await store.ensureDatabase();
  const points = Array.from({ length: 300 }, (_, at) => ({
    measurement: MEASUREMENTS.reading,
    tags: { site: SITE, device: 'pump' },
    fields: { tq: 1n },
    timeNs: BigInt(NOW_MS - 500 - at * 1_000) * 1_000_000n,
  }));
  expect(await store.write(points)).toEqual({ rejected: [] });

  const queries = queriesOf(DASHBOARDS[0]!, { site: SITE }, { nowMs: NOW_MS + offMs });
  const { statement } = queries.find(({ panel }) => panel === 'Readings per minute')!;
  const [series] = await store.query(statement);
  const told = Number(series?.values.at(-1)?.[1]);
  expect(told).toBeGreaterThanOrEqual(59);
  expect(told).toBeLessThanOrEqual(60);
});

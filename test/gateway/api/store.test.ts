import { tmpdir } from 'node:os';
import { fastify } from 'fastify';
import { expect, it } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { storeTargetSchema } from '../../../core/clients/store-client/index.ts';
import { storeRoutes } from '../../../gateway/api/store.ts';
import { servePages } from '../../support/page-server.ts';

it.each([
  ['1M', true],
  ['1200M', false],
  ['unreadable', false],
])('with a reading from two months ago, -retentionPeriod=%s excuses a low count: %s', async (value, mayHaveExpired) => {
  const oldestS = String(Math.round(Date.now() / 1_000) - 60 * 86_400);
  const url = await servePages({
    '/metrics': `flag{name="retentionPeriod", value="${value}"} 1`,
    '/api/v1/query': (form) => ({
      data: { result: [{ value: [0, form.get('query')?.includes('tfirst') ? oldestS : '1'] }] },
    }),
    '/api/v1/export': '',
  });
  const app = fastify();
  const store = storeTargetSchema.parse({ driver: 'victoriametrics', url });
  storeRoutes(app, { site: 'home', store, dataDir: tmpdir() }, systemClock);
  expect((await app.inject('/v1/store/count')).json()).toMatchObject({ mayHaveExpired });
});

import fastify from 'fastify';
import { expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { boardRoutes } from '../../../dashboards/console/http/boards.ts';

it('tells a tile which metric has no data, and names no other metric', async () => {
  const missing = { rule: 'thaw', device: 'fridge', metric: 'temperature', isMissing: true };
  const damp = { rule: 'damp', device: 'fridge' };
  const routes = boardRoutes({
    boards: {
      ofLink: async () => ({ pins: [{ item: { kind: 'tile', device: 'fridge' } }] }),
      firing: async () => [missing, { ...damp, metric: 'humidity' }, { ...missing, device: 'bedroom' }],
    },
    views: { rows: async () => [] },
    settings: { refresh() {} },
    clock: new VirtualClock(),
  } as never);
  const app = fastify().register(routes);
  onTestFinished(() => app.close());
  expect((await app.inject('/api/wall')).json().alerts).toEqual([missing, damp]);
});

import Fastify from 'fastify';
import { expect, it, onTestFinished, vi } from 'vitest';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { warnOfNames } from '../../../../gateway/features/devices/name-warnings.ts';

it.each([
  ['label', '/devices/home/shed/label', [[['home/shed'], 'live', 'taken']]],
  ['labels', '/device-labels?device=shed', []],
  ['rejections', '/devices/home/shed/rejections', []],
] as const)('looks up a name, which may query the store, only where it must: %s', async (name, url, lookups) => {
  const [app, operation, warningOf] = [Fastify(), DEVICES[name], vi.fn(async () => '')];
  onTestFinished(() => app.close());
  warnOfNames(app, warningOf);
  app.route({ method: operation.method, url: operation.path, config: { operation }, handler: async () => ({}) });
  expect((await app.inject({ method: operation.method, url })).statusCode).toBe(200);
  expect(warningOf.mock.calls).toEqual(lookups);
});

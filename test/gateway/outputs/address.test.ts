import { expect, it } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { storeTargetSchema } from '../../../core/clients/store-client/index.ts';
import { createStore } from '../../../gateway/outputs/index.ts';

it.each([
  { driver: 'embedded' },
  { driver: 'influx' },
  { driver: 'influx', bucket: 'lattice' },
  { driver: 'victoriametrics' },
  { driver: 'line-protocol' },
])('keeps the login of a URL out of the name of %o', async (config) => {
  const target = storeTargetSchema.parse({ ...config, url: 'http://ops:se@cret@127.0.0.1:80/' });
  const store = createStore(target, { clock: systemClock });
  expect(store.name).toBe(`${config.driver} http://127.0.0.1:80/lattice`);
  await store.close();
});

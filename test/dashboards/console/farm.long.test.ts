import { readdirSync } from 'node:fs';
import { afterAll, afterEach, beforeAll } from 'vitest';
import { describeWithPeers } from '../../support/peers.ts';
import { sweep } from '../../support/tier.ts';
import { Farm } from '../support/farm.ts';

/* Each module in farm/ adds the cases of one feature. They share a site and a browser, and must pass alone and together. */
const all = readdirSync(new URL('farm', import.meta.url)).sort();
const files = sweep(['alarms.ts', 'forms.ts', 'overview.ts', 'phone.ts', 'tiles.ts'], all);
const features: { default(farm: Farm): void }[] = await Promise.all(files.map((file) => import(`./farm/${file}`)));

describeWithPeers('a small farm', ['chromium'], () => {
  const farm = new Farm();
  beforeAll(() => farm.start());
  afterEach(() => farm.reset());
  afterAll(() => farm.stop());
  for (const feature of features) feature.default(farm);
});

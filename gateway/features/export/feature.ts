import { defineFeature } from '../../wiring/index.ts';
import { exportRoutes } from './routes.ts';
import { siteViewOf } from './site-view.ts';

/** Downloads of stored readings and of consumption. */
export const dataExport = defineFeature({
  name: 'export',
  needs: ['connected', 'decoding', 'devices', 'settings', 'state'],
  start: (site) => ({ routes: (app) => exportRoutes(app, (...request) => siteViewOf(site, ...request), site) }),
});

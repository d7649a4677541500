import type { Feature } from '../../wiring/index.ts';
import { exportRoutes } from './routes.ts';
import { siteViewOf } from './site-view.ts';

/** Downloads of stored readings and of consumption. */
export const dataExport: Feature = {
  name: 'export',
  start: (site) => ({ routes: (app) => exportRoutes(app, (...request) => siteViewOf(site, ...request), site) }),
};

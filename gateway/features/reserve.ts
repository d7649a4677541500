import { BACKUPS } from '../../core/operations/backups.ts';
import { EDITS } from '../../core/operations/edits.ts';
import { SETTINGS } from '../../core/operations/settings.ts';
import { outputOf } from '../../core/store-client/index.ts';
import type { Feature } from '../wiring/index.ts';

/** The operations by which an operator frees space. Each needs a quorum of nodes that can write. */
const FREEING = new Set<unknown>([SETTINGS.preview, SETTINGS.set, EDITS.delete, BACKUPS.set]);

/** Before such an operation, has each store whose disk is full release a part of its reserve. */
export const reserve: Feature = {
  name: 'reserve',
  start: ({ config: { store } }) => ({
    routes(app) {
      if (!outputOf(store).isEmbedded) return;
      app.addHook('preHandler', async ({ routeOptions }) => {
        if (!FREEING.has(routeOptions.config.operation)) return;
        const { askSpace, remotesOf } = await import('../imports/store-remote.ts');
        await askSpace(remotesOf(store), 'POST');
      });
    },
  }),
};

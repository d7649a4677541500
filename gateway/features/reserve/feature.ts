import { assertRoom, keepBytesFor } from '../../../core/base/files/index.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { BACKUPS } from '../../../core/operations/backups.ts';
import { EDITS } from '../../../core/operations/edits.ts';
import { SETTINGS } from '../../../core/operations/settings.ts';
import { defineFeature } from '../../wiring/index.ts';

/** The operations by which an operator frees disk space. They need some free space first, since a quorum of nodes must save them. */
const FREEING = new Set<unknown>([SETTINGS.preview, SETTINGS.set, EDITS.delete, BACKUPS.set]);
/**
 * The operations that copy a device's history. Free space is checked only before they start, since edits run in order, and one that paused
 * on a full disk would block the deletions that could free space.
 */
const COPYING = new Set<unknown>([EDITS.rename, EDITS.merge]);

/**
 * Before an operation that frees space, has each store with a full disk release part of its reserved space. Also refuses renames and merges
 * on such a disk, since they copy history.
 */
export const reserve = defineFeature({
  name: 'reserve',
  needs: [],
  start: ({ config: { store, buffer } }) => ({
    routes(app) {
      if (!outputOf(store).isEmbedded) return;
      app.addHook('preHandler', async ({ routeOptions }) => {
        const { operation } = routeOptions.config;
        if (!FREEING.has(operation) && !COPYING.has(operation)) return;
        const { askSpace, remotesOf } = await import('../../../core/clients/store-client/remote.ts');
        if (FREEING.has(operation)) await askSpace(remotesOf(store), 'POST');
        else
          for (const [id, freeBytes] of await askSpace(remotesOf(store), 'GET'))
            assertRoom(id, freeBytes, 0, keepBytesFor(buffer.freeBytesMin));
      });
    },
  }),
});

import { Readable } from 'node:stream';
import type { FastifyInstance } from 'fastify';
import type { Sees } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { waitAtMost } from '../../../core/base/time/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import { router } from '../../api/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';

/** How long a scrape waits to read the device labels from the cluster. After that, as without a quorum, it uses this node's copy. */
const LABELS_TIMEOUT_MS = 2_000;
/** Limits concurrent scrapes, since each holds a whole page in memory. */
const SCRAPES_MAX = 16;

const NEEDS = ['devices', 'state'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** The devices' latest values, for Prometheus to scrape. */
export const prometheus = defineFeature({
  name: 'prometheus',
  needs: NEEDS,
  start: (site) => ({ routes: (app) => serve(app, site) }),
});

function serve(app: FastifyInstance, { config: { site }, clock, state, devices: { live, labels } }: Given): void {
  function* devices(response: { destroyed: boolean }, sees: Sees | undefined) {
    for (const [device] of [...state.devices.lastSeen(site)]) {
      if (response.destroyed) return;
      if (sees?.(device) === false) continue;
      const entry = state.devices.latest(site, device, live(device));
      if (entry !== undefined)
        yield {
          ...entry,
          ...labels.labelOf(device),
          limits: () => state.devices.limitsOf(entry),
          leastLimitMs: state.devices.leastLimitMs(site, device),
        };
    }
  }
  const scrapes = quotasOf(app).of('scrapes', SCRAPES_MAX);
  router(app)(GATEWAY.readingMetrics, async ({ query: { maxAgeS }, user, sees }, _request, reply) => {
    if (!scrapes.takeUntilClosed(reply.raw, user))
      throw new LatticeError('QUOTA_EXCEEDED', `${SCRAPES_MAX} scrapes are running already.`);
    const { readingsPage } = await import('./page.ts');
    await waitAtMost(clock, LABELS_TIMEOUT_MS, labels.load());
    const source = { devices: devices(reply.raw, sees), nowMs: clock.wallMs(), maxAgeMs: maxAgeS && maxAgeS * 1_000 };
    return Readable.from(await readingsPage({ ...source, sees }), { objectMode: false });
  });
}

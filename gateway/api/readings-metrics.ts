import { Readable } from 'node:stream';
import type { FastifyInstance } from 'fastify';
import { GATEWAY } from '../../core/operations/gateway.ts';
import { type Clock, waitAtMost } from '../../core/time/index.ts';
import type { AlertService } from '../alerts/index.ts';
import type { FleetState } from '../devices/live-state/index.ts';
import type { DeviceRegistry } from '../devices/registry/index.ts';
import { router } from './router.ts';

export interface PrometheusApi {
  site: string;
  clock: Clock;
  state: Pick<FleetState, 'devices'> | undefined;
  registry: DeviceRegistry;
  /** Has the devices' locations and display names. Undefined without consensus. */
  directory: AlertService['engine']['directory'] | undefined;
}

/** Without a quorum, a scrape does not wait longer for the labels, and uses this node's copy. */
const LABELS_TIMEOUT_MS = 2_000;

export function prometheusRoutes(
  app: FastifyInstance,
  { site, clock, state, registry, directory }: PrometheusApi,
): void {
  function* devices() {
    for (const [device] of [...(state?.devices.lastSeen(site) ?? [])]) {
      const entry = state?.devices.latest(site, device, registry.find(site, device));
      if (entry !== undefined) yield { ...entry, ...directory?.labelOf(device) };
    }
  }
  router(app)(GATEWAY.readingMetrics, async ({ query: { maxAgeS } }) => {
    const { readingsPage } = await import('./prometheus/page.ts');
    if (directory !== undefined) await waitAtMost(clock, LABELS_TIMEOUT_MS, directory.load());
    const source = { devices: devices(), nowMs: clock.wallMs(), maxAgeMs: maxAgeS && maxAgeS * 1_000 };
    return Readable.from(await readingsPage(source), { objectMode: false });
  });
}

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { HOUR_MS } from '../../../../core/base/time/index.ts';
import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { GATEWAY } from '../../../../core/operations/gateway.ts';
import type { GatewayStatus } from '../../../../core/protocol/index.ts';
import { CountingDevices } from '../../../clients/counting-devices.ts';
import { gatewayStatus } from '../../../clients/gateway-api.ts';
import type { Timeline } from '../../../views/timeline.ts';
import type { ShowSite } from './site.ts';

/** Starts a broker, a gateway and the stores. Returns helpers to publish readings, wait for a gateway status, and check what is stored. */
async function startPipeline(site: ShowSite, timeline: Timeline, stores: string[]) {
  const endpoints = await site.plan({ gateways: 1, stores: stores.length });
  timeline.act(`start broker-1, gateway-1, ${stores.join(', ')}`);
  await site.start('broker-1', ...stores);
  await site.start('gateway-1');
  // Backdate the readings by an hour, because the repair between stores skips recent readings, which may still be in flight.
  const devices = new CountingDevices(site, 'sensor', { isNumbered: true, ageMs: HOUR_MS });
  const untilGateway = (goal: string, isReached: (status: GatewayStatus) => boolean | undefined) =>
    timeline.until(goal, async () => {
      const status = await gatewayStatus(endpoints, endpoints.gateways[0]!);
      const { account, buffer, storeUp, repairs = [] } = status;
      const outage = storeUp ? '' : '; the store is unreachable';
      timeline.observe(status.id, `${account.stored} readings stored, ${buffer.readings} in the disk buffer${outage}`);
      for (const { from, to, compared, differed, copied } of repairs.filter((pair) => pair.compared > 0))
        timeline.observe(
          status.id,
          `${from} to ${to}: ${differed} of ${compared} digests differed, ${copied} points copied`,
          to,
        );
      return isReached(status);
    });
  const publish = async (count: number): Promise<void> => {
    timeline.act(`publish ${count} readings`);
    await devices.publish(count);
    timeline.observe('broker-1', `has acknowledged ${devices.sent.length} readings`);
  };
  const lookUp = (store: string): Promise<string> =>
    timeline.until('every reading to be stored once', async () => {
      const { stored, missing, twice } = await devices.compare();
      timeline.observe(store, `returns ${stored} readings: ${missing.length} missing, ${twice.length} twice`);
      return missing.length + twice.length === 0 && `${store} has each of the ${stored} acknowledged readings once.`;
    });
  await publish(100);
  await untilGateway(
    'the stores',
    ({ account, stores }) => account.stored === 100 && stores?.every(({ behind }) => behind === 0),
  );
  return { untilGateway, publish, lookUp };
}

export async function buffering(site: ShowSite, timeline: Timeline): Promise<string> {
  const { untilGateway, publish, lookUp } = await startPipeline(site, timeline, ['store']);
  timeline.act('kill the store');
  await site.kill('store');
  for (const total of [200, 400]) {
    await publish(200);
    await untilGateway('the buffer to fill', ({ buffer, storeUp }) => buffer.readings >= total && !storeUp);
  }
  timeline.act('restart the store');
  await site.start('store');
  await untilGateway('the buffer to drain', ({ buffer }) => buffer.readings === 0);
  return lookUp('store');
}

export async function repair(site: ShowSite, timeline: Timeline): Promise<string> {
  const { untilGateway, lookUp } = await startPipeline(site, timeline, ['store', 'store-2']);
  timeline.act('kill store-2, delete its disk, and restart it');
  await site.kill('store-2');
  rmSync(join(site.dataDir, 'store-2'), { recursive: true });
  await site.start('store-2');
  timeline.act('run the repair job ahead of its schedule');
  await timeline.until('the job', () => callGateways(site.endpoints, GATEWAY.runJob, { params: { name: 'repair' } }));
  await untilGateway('the repair', ({ repairs }) =>
    repairs?.some(({ state, copied }) => state === 'done' && copied > 0),
  );
  timeline.act('kill the other store, and query store-2 alone');
  await site.kill('store');
  return lookUp('store-2');
}

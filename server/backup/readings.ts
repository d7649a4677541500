import { lineBatches } from '../../core/base/bytes/index.ts';
import { io } from '../../core/base/command/io.ts';
import { count } from '../../core/base/command/output.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { quoteIdentifier } from '../../core/clients/store-client/index.ts';
import type { StoreRemote } from '../../core/clients/store-client/remote.ts';
import { bodiesOf } from '../../core/imports/bodies.ts';
import { GATEWAY } from '../../core/operations/gateway.ts';
import { type GatewayStatus, meshDelivery } from '../../core/protocol/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import type { BackupRecord } from './archive.ts';

type Views = readonly Pick<GatewayStatus, 'delivery'>[];

const QUEUE_TIMEOUT_MS = 30_000;
const POLL_MS = 250;

/** Waits until the readings that the brokers have received so far are stored. Resolves with descriptions of those that are not. */
export async function awaitQueuedReadings(poll: () => Promise<Views>, clock: Clock): Promise<string[]> {
  let statuses = await poll();
  const deadlineMs = clock.monotonicMs() + QUEUE_TIMEOUT_MS;
  for (const { broker, state } of meshDelivery(statuses)?.origins ?? []) {
    if (state === 'unreachable')
      io().stderr.write(`Warning: ${broker} is unreachable; readings queued only on its disk are not backed up.\n`);
  }
  const targets = [...Map.groupBy(shardViews(statuses), ({ key }) => key)].map(([key, views]) => ({
    key,
    end: Math.max(...views.map(({ offsets }) => offsets.end)),
    queued: Number.POSITIVE_INFINITY,
  }));
  for (;;) {
    const views = Map.groupBy(shardViews(statuses), ({ key }) => key);
    for (const target of targets) {
      for (const { offsets, counts } of views.get(target.key) ?? []) {
        if (offsets.settled >= target.end) target.queued = 0;
        else if (offsets.end >= target.end) target.queued = Math.min(target.queued, counts.queued);
      }
    }
    const queued = targets.reduce((sum, target) => sum + target.queued, 0);
    if (queued === 0) return [];
    if (clock.monotonicMs() >= deadlineMs)
      return [`up to ${count(queued)} readings that are still queued; see \`lattice status\``];
    await delay(clock, POLL_MS);
    statuses = await poll();
  }
}

export async function statusesOf(endpoints: Endpoints): Promise<GatewayStatus[]> {
  const requests = endpoints.gateways.map((at) => callGateways(endpoints, GATEWAY.status, { at }));
  const results = await Promise.allSettled(requests);
  const statuses = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  if (statuses.length > 0) return statuses;
  throw (
    (results[0] as PromiseRejectedResult | undefined)?.reason ??
    new LatticeError('UNREACHABLE', 'The site has no gateway.')
  );
}

/** Progress per journal and shard: in the totals, new readings of one shard would hide another that is stuck. */
function shardViews(statuses: Views) {
  const origins = statuses.flatMap(({ delivery }) => delivery?.origins ?? []).filter(({ state }) => state === 'up');
  return origins.flatMap(({ broker, incarnation, shards = [] }) =>
    shards.map((view) => ({ ...view, key: `${broker}/${incarnation}/${view.shard}` })),
  );
}

export async function* exportStore(endpoints: Endpoints, store: StoreRemote): AsyncGenerator<BackupRecord> {
  const rows = async (statement: string) => (await queryStore(endpoints, statement))[0]?.values ?? [];
  for (const database of (await rows('SHOW DATABASES')).map(([name]) => String(name))) {
    const policies = (await rows(`SHOW RETENTION POLICIES ON ${quoteIdentifier(database)}`)).map((row) => ({
      name: String(row[0]),
      durationS: secondsOf(String(row[1])),
      isDefault: row.at(-1) === true,
    }));
    yield { type: 'database', name: database, policies };
    const lines = lineBatches(await store.open('GET', '/store/export', { db: database }), '\n');
    for await (const piece of bodiesOf(lines)) {
      if (piece.type === 'lines') yield { type: 'points', database, policy: piece.policy, text: piece.text };
    }
  }
}

/** Parses a duration such as 168h0m0s. */
function secondsOf(duration: string): number {
  const part = (unit: string): number => Number(new RegExp(`([\\d.]+)${unit}`).exec(duration)?.[1] ?? 0);
  return Math.ceil(part('h') * 3_600 + part('m') * 60 + part('s'));
}

import { LatticeError } from '../../core/base/errors/index.ts';
import { GATEWAY } from '../../core/operations/gateway.ts';
import type { ClockStatus, JobsView, ShardsView, TimeTarget } from '../../core/protocol/index.ts';
import type { Route } from './router.ts';

export interface TimeService {
  status(): ClockStatus;
  /** Steps mesh time, possibly backwards. Rejects with TIME_NO_REFERENCE, or TIME_NOT_MASTER, whose detail names the master. */
  set(to: TimeTarget): Promise<ClockStatus>;
}

export interface ShardsApi {
  view(): ShardsView;
  /** Writes the gateway's weight for shard assignment to the KV store, for the leader to apply. Rejects with the KV store's errors. */
  setWeight(gateway: string, weight: number): Promise<void>;
}

interface JobsApi {
  view(): Promise<JobsView>;
  /** Throws JOB_UNKNOWN, JOB_RUNNING, or JOBS_ELSEWHERE if this gateway is not the leader. */
  runNow(name: string): { startedAtMs: number };
}

/** The cluster services behind the API. */
export interface ClusterApi {
  time: TimeService;
  shards: ShardsApi;
  jobs: JobsApi;
}

export function clusterRoutes(route: Route, { time, shards, jobs }: ClusterApi): void {
  route(GATEWAY.time, () => time.status());
  route(GATEWAY.now, () => {
    const { ms, uncertaintyMs, kind } = time.status();
    return { ms, uncertaintyMs, kind };
  });
  route(GATEWAY.setTime, ({ body }) => time.set(body.to));
  route(GATEWAY.shards, () => shards.view());
  route(GATEWAY.setWeight, async ({ params: { gateway }, body: { weight } }) => {
    if (!shards.view().members.includes(gateway)) {
      throw new LatticeError('COORDINATION_REJECTED', `${gateway} is not one of the gateways that share the shards.`);
    }
    await shards.setWeight(gateway, weight);
    return { gateway, weight };
  });
  route(GATEWAY.jobs, () => jobs.view());
  route(GATEWAY.runJob, ({ params }) => jobs.runNow(params.name));
}

import { isExpired, OFF_TIMERS, type OffTimer } from '../../../core/inputs/index.ts';
import { offDelayTopic, shardOf } from '../../../core/protocol/index.ts';
import { type Clock, OnDemandTimer } from '../../../core/time/index.ts';
import type { SharedStore } from '../../devices/live-state/index.ts';

const CHECK_MS = 500;
/** How long to wait before sending an account's message again, if its timers have still not ended. */
const RETRY_MS = 2_000;

export interface OffDelaysOptions {
  site: string;
  /** Mesh time. */
  clock: Clock;
  owns: (shard: number) => boolean;
  /** Delivers an empty message on this topic. */
  send: (topic: string, scope: string) => Promise<void>;
}

/** Sends the message that ends an account's expired `off_delay` timers. It checks only while a sensor is on. */
export function watchOffDelays(
  store: Pick<SharedStore, 'follow' | 'get'>,
  options: OffDelaysOptions,
): { stop(): void } {
  const { site, clock, owns, send } = options;
  /** By scope of declarations, which ends in the account: the earliest time for its next message. */
  const nextMs = new Map<string, number>();
  const timer: OnDemandTimer = new OnDemandTimer(clock, CHECK_MS, () => {
    for (const [scope, atMs] of nextMs) {
      const timers = (store.get(scope, OFF_TIMERS) ?? []) as OffTimer[];
      const account = scope.slice(scope.lastIndexOf('/') + 1);
      if (timers.every(({ endedMs }) => endedMs !== undefined)) nextMs.delete(scope);
      if (atMs > clock.monotonicMs() || !owns(shardOf(site, account))) continue;
      if (!timers.some((each) => isExpired(each, clock.wallMs()))) continue;
      nextMs.set(scope, clock.monotonicMs() + RETRY_MS);
      send(offDelayTopic(site, account), scope).catch(() => {});
    }
    if (nextMs.size > 0) timer.arm();
  });
  store.follow(OFF_TIMERS, (scope) => {
    nextMs.set(scope, clock.monotonicMs());
    timer.arm();
  });
  return { stop: () => timer.cancel() };
}

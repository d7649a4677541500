import { type Clock, OnDemandTimer } from '../../../core/base/time/index.ts';
import { isExpired, OFF_TIMERS, type OffTimer } from '../../../core/inputs/index.ts';
import { offDelayTopic, shardOf } from '../../../core/protocol/index.ts';
import type { SharedStore } from '../../devices/live-state/index.ts';

const CHECK_MS = 500;
/** How long to wait before resending the message that ends an MQTT account's expired `off_delay` timers, if it has had no effect. */
const RETRY_MS = 2_000;

export interface OffDelaysOptions {
  site: string;
  /** A clock whose wallMs() is mesh time, the time that the site's nodes synchronize to. */
  clock: Clock;
  owns: (shard: number) => boolean;
  /** Delivers an empty message on this topic. */
  send: (topic: string, scope: string) => Promise<void>;
}

/**
 * Turns binary sensors off when their Home Assistant `off_delay` expires, by sending an empty message for their MQTT account, which decodes
 * to "off" readings. Polls only while a sensor is on.
 */
export function watchOffDelays(
  store: Pick<SharedStore, 'follow' | 'get'>,
  options: OffDelaysOptions,
): { stop(): void } {
  const { site, clock, owns, send } = options;
  /** The earliest monotonic time at which to send each account's next message, by its scope, `homeassistant/ACCOUNT/ACCOUNT`. */
  const nextMs = new Map<string, number>();
  const timer: OnDemandTimer = new OnDemandTimer(clock, CHECK_MS, () => {
    for (const [scope, atMs] of nextMs) {
      const timers = (store.get(scope, OFF_TIMERS) ?? []) as OffTimer[];
      const [, account = '', level = ''] = /^\w+\/(([^/]*).*)\/\1$/.exec(scope) ?? [];
      if (timers.every(({ endedMs }) => endedMs !== undefined)) nextMs.delete(scope);
      if (atMs > clock.monotonicMs() || !owns(shardOf(site, level))) continue;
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

import type { IClientOptions } from 'mqtt';
import { repeat, systemClock, type Timer } from '../../base/time/index.ts';

/**
 * A `timerVariant` for MQTT.js that sends keepalive pings from coarse timers, which share wakeups with other periodic work. A ping may be
 * 250 ms late, so the keepalive must be several seconds. The cast is safe: MQTT.js types the timer handle as a number, but only passes it
 * to `clear`.
 */
export const coarseKeepalive = {
  set: (callback: () => void, intervalMs: number): Timer => repeat(systemClock, intervalMs, callback),
  clear: (timer: Timer): void => timer.cancel(),
} as unknown as NonNullable<IClientOptions['timerVariant']>;

import type { IClientOptions } from 'mqtt';
import { repeat, systemClock, type Timer } from '../../time/index.ts';

/**
 * A `timerVariant` for MQTT.js, whose pings then share the wakeups of other periodic work. They may be 250 ms late, so the
 * keepalive must be several seconds. MQTT.js types the handle as a number, but only passes it back.
 */
export const coarseKeepalive = {
  set: (callback: () => void, intervalMs: number): Timer => repeat(systemClock, intervalMs, callback),
  clear: (timer: Timer): void => timer.cancel(),
} as unknown as NonNullable<IClientOptions['timerVariant']>;

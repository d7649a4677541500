import { MINUTE_MS } from '../../../../core/base/time/index.ts';

/** About twice what a TLS handshake, a login and a first reading take on a small server during a fleet's return. */
const MS_PER_DEVICE = 30;
const RECONNECT_MS_MAX = 10 * MINUTE_MS;

/** How long a site may need after a start to take its devices back. Their silence is not reported meanwhile. */
export const reconnectMsOf = (devices: number): number => Math.min(RECONNECT_MS_MAX, devices * MS_PER_DEVICE);

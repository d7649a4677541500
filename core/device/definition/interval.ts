import type { DeviceMeta } from '../../protocol/index.ts';
import type { Link } from '../link/index.ts';

/** An interval as `meta` declares it. One below a second cannot be declared, but the site soon learns it. */
export const declaredInterval = (intervalMs: number): number | undefined =>
  intervalMs >= 1_000 ? Math.round(intervalMs) : undefined;

/** Updates `meta`, which the link sends on each connection, and publishes it if it has changed. */
export function declareInterval(meta: DeviceMeta, intervalMs: number, link: Pick<Link, 'publish'>): void {
  if (meta.reportIntervalMs === declaredInterval(intervalMs)) return;
  meta.reportIntervalMs = declaredInterval(intervalMs);
  link.publish('meta', JSON.stringify(meta), { qos: 1, retain: true });
}

import { count } from '../../core/command/output.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';

const NEARLY_FULL = 0.8;

export function limitLines(
  gateways: readonly Pick<GatewayStatus, 'id' | 'limits'>[],
  storeSeries?: { used: number; max: number },
): string[] {
  const series = { name: 'series', advice: 'new ones are refused at the limit: raise store.limits.seriesMax' };
  return [...gateways, { id: 'the store', limits: storeSeries && [{ ...series, ...storeSeries }] }].flatMap(
    ({ id, limits = [] }) =>
      limits
        .filter(({ used, max }) => used >= NEARLY_FULL * max)
        .map(({ name, used, max, advice }) => `Limit    ${id} has ${count(used)} of ${count(max)} ${name}; ${advice}`),
  );
}

import { count, oneLine } from '../../core/command/output.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';

export function refusalLines(parts: readonly Pick<GatewayStatus, 'id' | 'refusals'>[]): string[] {
  return parts.flatMap(({ id, refusals = [] }) =>
    refusals.map(
      (each) =>
        `${id} reached its limit of ${each.limit}: ${count(each.count)} refused for "${oneLine(each.account)}".`,
    ),
  );
}

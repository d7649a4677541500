import { count, oneLine } from '../../core/base/command/output.ts';
import type { BrokerHealth, GatewayStatus } from '../../core/protocol/index.ts';

type Part = Pick<GatewayStatus, 'id' | 'refusals' | 'devicesEvictedTotal'> &
  Pick<
    BrokerHealth,
    'sessionsEvictedTotal' | 'evictedMessagesTotal' | 'unwatchedTotal' | 'undatedTotal' | 'replayedTotal'
  >;

/** Lines for `lattice status` on what each broker or gateway has refused or evicted since startup, mostly at a resource limit. */
export function refusalLines(parts: readonly Part[]): string[] {
  return parts.flatMap((part) => {
    const { id, refusals = [], devicesEvictedTotal: devices, sessionsEvictedTotal: sessions } = part;
    const lines = refusals.map(
      (each) =>
        `${id} reached its limit of ${each.limit}: ${count(each.count)} refused for "${oneLine(each.account)}".`,
    );
    const dropped = count(part.evictedMessagesTotal ?? 0);
    if (devices) lines.push(`${id} evicted briefly seen devices: ${count(devices)}; their readings are kept.`);
    if (sessions) lines.push(`${id} evicted abandoned sessions: ${count(sessions)}; messages dropped: ${dropped}.`);
    const { unwatchedTotal: unwatched, undatedTotal: undated, replayedTotal: old } = part;
    if (unwatched) lines.push(`${id} could not write, and rules missed messages: ${count(unwatched)}.`);
    if (undated) lines.push(`${id} could not write, and lost the exact receive time of messages: ${count(undated)}.`);
    if (old) lines.push(`${id} did not count a bridge's old retained messages as new readings: ${count(old)}.`);
    return lines;
  });
}

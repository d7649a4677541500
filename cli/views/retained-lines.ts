import { bytes, count } from '../../core/command/output.ts';
import type { BrokerHealth } from '../../core/protocol/index.ts';

const NEARLY_FULL = 0.8;

export function retainedLines(brokers: readonly BrokerHealth[]): string[] {
  const lines = brokers.flatMap(({ node, retained, retainedBytes = 0, retainedBytesMax, retainedRefusedTotal = 0 }) => {
    if (retainedBytesMax === undefined) return [];
    if (retainedRefusedTotal === 0 && retainedBytes < NEARLY_FULL * retainedBytesMax) return [];
    const usage = `${count(retained)} messages, ${bytes(retainedBytes)} of ${bytes(retainedBytesMax)}`;
    return [`${node} retains ${usage}; ${count(retainedRefusedTotal)} were delivered but not retained.`];
  });
  if (lines.length === 0) return [];
  return [...lines, 'Delete retained messages, or raise limits.retainedBytesMax or limits.retainedMessagesMax.'];
}

import { count } from '../../core/command/output.ts';
import type { ReadingAccount } from '../../core/protocol/index.ts';

/** The losses found from devices' sequence numbers, which include those between a device and its broker. */
export function sequenceLines({ missing, dropped, lost }: ReadingAccount): string[] {
  if (missing + dropped + lost === 0) return [];
  return [`Devices  by sequence number: ${count(missing)} missing, ${count(dropped)} dropped, ${count(lost)} lost`];
}

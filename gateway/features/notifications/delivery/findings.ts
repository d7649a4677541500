import { oneLine } from '../../../../core/base/command/output.ts';
import type { Finding } from '../../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import type { OutboxMirror } from '../outbox/mirror.ts';
import type { Targets } from './targets.ts';

const LISTED_MAX = 20;
/** A notification is reported as undelivered once it has been queued this long, which allows for collecting and ordinary retries. */
const UNDELIVERED_MS = 60_000;

/** One finding for each destination that has notifications waiting. */
export function undeliveredFindings(
  { queue, head }: OutboxMirror,
  targets: Pick<Targets, 'labelOf'>,
  nowMs: number,
): Finding[] {
  const labels = new Set<string>();
  for (const event of queue.values()) {
    for (const target of Math.abs(nowMs - event.queuedMs) < UNDELIVERED_MS ? [] : event.targets)
      if (/^(?:to|contact)\//.test(target)) labels.add(targets.labelOf(target, event.notification.rule));
  }
  return [...labels].slice(0, LISTED_MAX).map((label) => {
    const cause = head.lastError?.destination === label ? oneLine(head.lastError.reason, 300) : '';
    const finding = findingOf('ALERT_UNDELIVERED', { recipient: label }, { cause });
    return { ...finding, reason: oneLine(finding.reason, 300) };
  });
}

import { ago, count, duration, oneLine } from '../../core/base/command/output.ts';
import type { GatewayStatus, PollState } from '../../core/protocol/index.ts';

export function pollingText({ node, everyMs, source }: PollState): string {
  return oneLine(`Polled by ${node} every ${duration(everyMs)} from ${source}`, 300);
}

/** Where a device is polled, and its last error. */
export function pollingLines(poll: PollState | undefined, nowMs: number): string[] {
  if (poll === undefined) return [];
  const heading = { ok: 'Last error, from', partial: 'Partly failing since', failed: 'Failing since' }[poll.state];
  return [
    pollingText(poll),
    ...(poll.error === undefined
      ? []
      : [oneLine(`${heading} ${ago(poll.errorMs ?? nowMs, nowMs)}: ${poll.error}`, 400)]),
  ];
}

export function pollCountLines(gateways: readonly Pick<GatewayStatus, 'id' | 'polling'>[]): string[] {
  return gateways.flatMap(({ id, polling }) => {
    if (polling === undefined) return [];
    const { devices, polls, failed, skipped } = polling;
    const totals = `${count(polls)} polls, ${count(failed)} failed, ${count(skipped)} skipped`;
    return `Polling  ${count(devices)} ${devices === 1 ? 'device' : 'devices'} by ${id}: ${totals}`;
  });
}

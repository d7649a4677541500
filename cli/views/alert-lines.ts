import { count, duration } from '../../core/base/command/output.ts';
import type { HeartbeatView } from '../../core/protocol/alerts/heartbeat.ts';
import type { AlertDeliveries, GatewayStatus } from '../../core/protocol/index.ts';

export function deliveryLines({ delivered, queued, retried, failed, dropped, lastError }: AlertDeliveries): string[] {
  const counts = Object.entries({ delivered, queued, retried, failed, dropped }).map(
    ([name, n]) => `${count(n)} ${name}`,
  );
  const lines = [`Notifications: ${counts.join(', ')}`];
  if (lastError === undefined) return lines;
  const { rule, destination, reason, atMs } = lastError;
  return [
    ...lines,
    `Last failure: ${rule} to ${destination} at ${new Date(atMs).toISOString().slice(0, 19)}Z: ${reason}`,
  ];
}

export function heartbeatText({
  host,
  intervalMs,
  calls,
  failures,
  lastCallMs,
  failure,
  paused,
}: HeartbeatView): string {
  const state = failure ? `FAILING: ${failure}` : paused ? `paused: ${paused}` : 'ok';
  const last = lastCallMs === undefined ? '' : `, the last at ${new Date(lastCallMs).toISOString().slice(0, 19)}Z`;
  return `Heartbeat to ${host} every ${duration(intervalMs)}: ${state}. ${count(failures)} failed, ${count(calls)} succeeded${last}`;
}

/** For `lattice status`; nothing on a site without rules. */
export function alertLines(gateways: readonly Pick<GatewayStatus, 'id' | 'alerts'>[]): string[] {
  const site = gateways.find(({ alerts }) => alerts !== undefined)?.alerts;
  if (site === undefined) return [];
  const backlogs = gateways.flatMap(({ id, alerts }) =>
    alerts !== undefined && alerts.unsent + alerts.discarded > 0
      ? [
          `${id}: ${count(alerts.unsent)} alert changes wait for the leader, ${count(alerts.discarded)} discarded at a limit`,
        ]
      : [],
  );
  const alone = gateways.flatMap(({ id, alerts }) =>
    alerts?.alone ? [`${id} notifies on its own. ${alerts.alone}`] : [],
  );
  // A gateway on its own knows only some alerts. Others may know the same ones, so the counts cannot be added.
  const most = (state: 'firing' | 'pending'): string =>
    count(alone.length === 0 ? site[state] : Math.max(...gateways.map(({ alerts }) => alerts?.[state] ?? 0)));
  return [
    `Alerts   ${alone.length > 0 ? 'at least ' : ''}${most('firing')} firing, ${most('pending')} pending; ${count(site.rules)} ${site.rules === 1 ? 'rule' : 'rules'}`,
    ...[
      ...deliveryLines(site.deliveries),
      ...(site.archive
        ? [`Events for records: ${count(site.archive.queued)} queued, ${count(site.archive.dropped)} dropped`]
        : []),
      ...(site.heartbeat ? [heartbeatText(site.heartbeat)] : []),
      ...alone,
      ...backlogs,
    ].map((line) => `         ${line}`),
  ];
}

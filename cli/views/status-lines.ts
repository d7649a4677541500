import { bytes, count, duration, oneLine, table } from '../../core/base/command/output.ts';
import type { Consumer } from '../../core/operations/consumers.ts';
import type { BrokerHealth, GatewayStatus, ReadingAccount } from '../../core/protocol/index.ts';
import { copyFault } from '../../core/protocol/verdict.ts';

const NEARLY_FULL = 0.8;

/** The losses found from devices' sequence numbers, which include those between a device and its broker. */
export function sequenceLines({ missing, dropped, lost }: ReadingAccount): string[] {
  if (missing + dropped + lost === 0) return [];
  return [`Devices  by sequence number: ${count(missing)} missing, ${count(dropped)} dropped, ${count(lost)} lost`];
}

/** Status lines: the counts of connected sites if this site is a hub, and the reading counts of each gateway that sends to a hub. */
export function hubLines(gateways: readonly GatewayStatus[]): string[] {
  const counts = Object.entries(gateways.find(({ sites }) => sites)?.sites?.counts ?? {});
  const listed = (all: [string, number][]): string => all.map(([word, total]) => `${count(total)} ${word}`).join(', ');
  return [
    ...(counts.length > 0 ? [`Sites    ${listed(counts)}; see \`lattice hub sites\``] : []),
    ...gateways.flatMap(({ id, uplink }) =>
      uplink ? `Hub      ${id} sends as ${oneLine(uplink.name)}: ${listed(Object.entries(uplink.readings))}` : [],
    ),
  ];
}

export function intakeLines(brokers: readonly BrokerHealth[]): string[] {
  return brokers.flatMap(({ node, intake }) => {
    if (intake === undefined || intake.throttledClients === 0) return [];
    const { throttled, throttledClients, backlogMessages, backlogAgeMs } = intake;
    const backlog = `${count(backlogMessages)} messages, ${duration(backlogAgeMs)} old`;
    const unlisted = throttledClients - throttled.length;
    return [
      `${node} throttles devices that publish faster than the gateways ingest (backlog: ${backlog}):`,
      ...throttled.map(
        ({ device, clientId, account, forMs }) =>
          `  ${oneLine(device)}, for ${duration(forMs)} (client ${oneLine(clientId)}, account ${oneLine(account)})`,
      ),
      ...(unlisted > 0 ? [`  and ${count(unlisted)} more`] : []),
    ];
  });
}

/** `ack` is undefined if there is nothing to say: the site has one node, and does not replicate. */
export function replicationLines(ack: 'local' | 'replicated' | undefined, brokers: readonly BrokerHealth[]): string[] {
  if (ack === undefined) return [];
  if (ack === 'local')
    return ['Messages are acknowledged with one copy; `lattice serve --ack replicated` waits for a second node.'];
  const lines = brokers.flatMap((broker) => {
    const { node, replication } = broker;
    if (replication === undefined) return `${node} acknowledges with one copy: it does not run with ack replicated.`;
    return replication.state === 'starting' ? `${node} waits for its second copy.` : (copyFault(broker) ?? []);
  });
  return lines.length > 0 ? lines : ['Messages are acknowledged once two nodes have them on disk.'];
}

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

export function stateLines(gateways: readonly Pick<GatewayStatus, 'id' | 'state'>[]): string[] {
  const sharing = gateways.flatMap(({ id, state }) => (state === undefined ? [] : [{ id, state }]));
  const [most] = sharing.toSorted((one, other) => other.state.docs - one.state.docs);
  if (most === undefined) return [];
  const { docs, entries, removals } = most.state;
  return [
    `State    ${count(docs)} documents with ${count(entries)} values, shared by ${count(sharing.length)} gateways; ${count(removals)} tombstones`,
    ...sharing.flatMap(({ id, state }) => [
      ...(state.isWhole ? [] : [`         ${id} is catching up`]),
      ...(state.refused > 0 ? [`         ${id} rejected ${count(state.refused)} peer messages`] : []),
      ...(state.diverged > 0 ? [`         ${id} detected divergence ${count(state.diverged)} times`] : []),
    ]),
  ];
}

export function streamLines(gateways: readonly Pick<GatewayStatus, 'stream'>[]): string[] {
  const streams = gateways.flatMap(({ stream }) => stream ?? []);
  const totals = (['published', 'queued', 'dropped'] as const).map(
    (key) => `${count(streams.reduce((sum, stream) => sum + stream[key], 0))} ${key}`,
  );
  return streams.length === 0 ? [] : [`Stream   $readings: ${totals.join(', ')}`];
}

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

export function consumersTable(consumers: readonly Consumer[]): string {
  const lagOf = (lagMs?: number): string =>
    lagMs === undefined ? 'unknown' : lagMs < 1_000 ? 'none' : duration(lagMs);
  const rows = consumers.map(({ name, owner, lagMs }) => [name, owner, lagOf(lagMs)]);
  return table(['CONSUMER', 'ACCOUNT', 'LAG'], rows);
}

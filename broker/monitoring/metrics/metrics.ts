import type { Registry } from 'prom-client';
import { addCounter, addGauge, fillHlcMetrics } from '../../../core/net/http/index.ts';
import type { BridgeState, BrokerHealth, LinkState, StreamState } from '../../../core/protocol/index.ts';

/** A metric definition. The name has no prefix, and counters end in `_total`. A null value is omitted. */
type Row<Thing> = [name: string, help: string, value: (thing: Thing) => number | boolean | null];

const BROKER: Row<BrokerHealth>[] = [
  ['uptime_seconds', 'Time since the process started', ({ uptimeS }) => uptimeS],
  ['connections', 'Connected clients', ({ connections }) => connections],
  ['sessions', 'Sessions, including offline persistent sessions', ({ sessions }) => sessions],
  ['subscriptions', 'Subscriptions of all sessions', ({ subscriptions }) => subscriptions],
  ['retained', 'Topics with a retained message', ({ retained }) => retained],
  ['retained_bytes', 'Bytes counted towards limits.retainedBytesMax', ({ retainedBytes = 0 }) => retainedBytes],
  [
    'retained_refused_total',
    'Messages not retained because of a limit',
    ({ retainedRefusedTotal = 0 }) => retainedRefusedTotal,
  ],
  ['published_total', 'Messages that clients published', ({ publishedTotal }) => publishedTotal],
  ['delivered_total', 'Messages delivered to clients', ({ deliveredTotal }) => deliveredTotal],
  ['refused_total', 'Rejected packets and connections', ({ refusedTotal }) => refusedTotal],
  ['dropped_total', 'Messages dropped at a limit', ({ droppedTotal }) => droppedTotal],
  [
    'sessions_evicted_total',
    'Abandoned sessions that made room for new ones',
    (each) => each.sessionsEvictedTotal ?? 0,
  ],
  ['evicted_messages_total', 'Messages dropped with those sessions', (each) => each.evictedMessagesTotal ?? 0],
  ['replayed_total', 'Retained messages from bridges that were treated as old', (each) => each.replayedTotal ?? 0],
  ['queued', 'Messages queued for offline or slow sessions', ({ queued }) => queued],
  ['feed_backlog', 'Messages that no gateway has fetched yet', ({ intake }) => intake?.backlogMessages ?? 0],
  ['feed_backlog_age_ms', 'Age of the oldest of those messages', ({ intake }) => intake?.backlogAgeMs ?? 0],
  [
    'throttled_clients',
    'Clients that publish faster than the gateways ingest',
    ({ intake }) => intake?.throttledClients ?? 0,
  ],
  ['journal_bytes', 'Bytes of the journal on disk', ({ journalBytes }) => journalBytes],
  ['commit_p99_ms', 'Latency from arrival to fsync, p99 of the last minute', ({ commitP99Ms }) => commitP99Ms],
  ['weight', 'Spare capacity for load balancing, 0 to 1', ({ weight }) => weight],
  ['draining', '1 while the broker is draining', ({ isDraining }) => isDraining],
];

type Behind = Pick<StreamState, 'backlogMessages' | 'backlogBytes' | 'backlogAgeMs' | 'interestLag'>;
const BEHIND: Row<Behind>[] = [
  ['backlog_records', 'Unacknowledged records on disk', ({ backlogMessages }) => backlogMessages],
  ['backlog_bytes', 'Approximate size of the backlog in the journal', ({ backlogBytes }) => backlogBytes],
  ['backlog_age_ms', 'Age of the oldest unacknowledged record', ({ backlogAgeMs }) => backlogAgeMs],
  ['interest_lag', 'Subscription updates that the peer has not applied', ({ interestLag }) => interestLag],
];

const LINK: Row<LinkState>[] = [
  ['up', '1 when the link is up', ({ state }) => state === 'up'],
  ['round_trip_ms', 'Round-trip time of the last ping', ({ roundTripMs }) => roundTripMs],
  ...BEHIND,
  ['sent_total', 'Messages sent for local clients', ({ sent }) => sent],
  ['received_total', 'Messages received for local clients', ({ received }) => received],
  ['forwarded_total', 'Messages forwarded for other brokers', ({ forwarded }) => forwarded],
  ['duplicates_total', 'Duplicate messages discarded', ({ duplicates }) => duplicates],
  ['resends_total', 'Retransmissions', ({ resends }) => resends],
  ['sent_bytes_total', 'Bytes written to the link', ({ bytesSent }) => bytesSent],
  ['received_bytes_total', 'Bytes read from the link', ({ bytesReceived }) => bytesReceived],
  ['credit_bytes', 'Remaining flow-control credit', ({ creditBytes }) => creditBytes],
  ['queued_bytes', 'Bytes queued in memory', ({ queuedBytes }) => queuedBytes],
  ['retained_healed_total', 'Retained messages repaired by anti-entropy', ({ retainedHealed }) => retainedHealed],
];

const STREAM: Row<StreamState>[] = [
  ['reachable', '1 when a route to the broker exists', ({ isReachable }) => isReachable],
  ['hops', 'Links on the route', ({ path }) => path.length],
  ...BEHIND,
];

const BRIDGE: Row<BridgeState>[] = [
  ['up', '1 when connected to the remote broker', ({ state }) => state === 'up'],
  ['sent_total', 'Messages delivered to the remote broker', ({ sent }) => sent],
  ['received_total', 'Messages received from the remote broker', ({ received }) => received],
  ['queued', 'Messages queued for the remote broker', ({ queued }) => queued],
  ['queued_bytes', 'Bytes queued for the remote broker', ({ queuedBytes }) => queuedBytes],
];

/** The broker's hybrid logical clock. */
export type StampMetrics = Parameters<typeof fillHlcMetrics>[1];

/** The registry must be empty. */
export function fillMetrics(registry: Registry, health: BrokerHealth, stamps: StampMetrics): void {
  const { links, streams, bridges } = health;
  const linkDrops = links.map(({ peer, droppedBy }) => ({ name: peer, droppedBy }));
  const streamDrops = streams.map(({ to, droppedBy }) => ({ name: to, droppedBy }));
  const bridgeDrops = bridges.map(({ id, dropped }) => ({ name: id, droppedBy: dropped }));
  fill(registry, 'lattice_broker', BROKER, [health]);
  fill(registry, 'lattice_link', LINK, links, { label: 'peer', nameOf: ({ peer }) => peer });
  fillDrops(registry, 'lattice_link', 'peer', linkDrops);
  fill(registry, 'lattice_stream', STREAM, streams, { label: 'to', nameOf: ({ to }) => to });
  fillDrops(registry, 'lattice_stream', 'to', streamDrops);
  fill(registry, 'lattice_bridge', BRIDGE, bridges, { label: 'id', nameOf: ({ id }) => id });
  fillDrops(registry, 'lattice_bridge', 'id', bridgeDrops);
  fillHlcMetrics(registry, stamps);
}

function fill<Thing>(
  registry: Registry,
  prefix: string,
  rows: readonly Row<Thing>[],
  things: readonly Thing[],
  naming?: { label: string; nameOf: (thing: Thing) => string },
): void {
  for (const [name, help, measure] of rows) {
    const add = name.endsWith('_total') ? addCounter : addGauge;
    const metric = add(registry, `${prefix}_${name}`, help, naming && [naming.label]);
    for (const thing of things) {
      const value = measure(thing);
      if (value !== null)
        metric.inc(naming === undefined ? {} : { [naming.label]: naming.nameOf(thing) }, Number(value));
    }
  }
}

function fillDrops(
  registry: Registry,
  prefix: string,
  label: string,
  things: readonly { name: string; droppedBy: Readonly<Record<string, number>> }[],
): void {
  const counter = addCounter(registry, `${prefix}_dropped_total`, 'Dropped messages', [label, 'cause']);
  for (const thing of things) {
    for (const [cause, count] of Object.entries(thing.droppedBy)) counter.inc({ [label]: thing.name, cause }, count);
  }
}

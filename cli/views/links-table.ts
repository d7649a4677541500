import { bytes, count, duration, table } from '../../core/base/command/output.ts';
import type { BrokerHealth } from '../../core/protocol/index.ts';

interface Waiting {
  backlogMessages: number;
  backlogBytes: number;
  backlogAgeMs: number;
}

/** Broker links, streams to non-adjacent brokers, and bridges. Undefined if there are none. */
export function linksTable(brokers: readonly BrokerHealth[]): string | undefined {
  const rows = brokers.flatMap((broker) => [...linkRows(broker), ...streamRows(broker), ...bridgeRows(broker)]);
  return rows.length === 0 ? undefined : table(['FROM', 'TO', 'STATE', 'RTT', 'BACKLOG', 'DROPPED'], rows);
}

function linkRows({ node, links }: BrokerHealth): string[][] {
  return links.map((link) => [
    node,
    link.peer,
    link.state,
    link.state === 'up' && link.roundTripMs !== null ? duration(link.roundTripMs) : '–',
    waitingText(link),
    dropsText(link.droppedBy),
  ]);
}

function streamRows({ node, links, streams }: BrokerHealth): string[][] {
  const neighbours = new Set(links.map(({ peer }) => peer));
  return streams.flatMap((stream) => {
    const { to, isReachable, path } = stream;
    const drops = dropsText(stream.droppedBy);
    // A neighbour already has a link row, so it needs a stream row only to show drops.
    if (neighbours.has(to) && drops === '') return [];
    const state = isReachable ? (path.length > 1 ? `via ${path.slice(0, -1).join(', ')}` : 'reachable') : 'no route';
    return [[node, to, state, '–', waitingText(stream), drops]];
  });
}

function bridgeRows({ node, bridges }: BrokerHealth): string[][] {
  return bridges.map(({ id, state, reason, queued, queuedBytes, dropped }) => [
    node,
    `${id} (bridge)`,
    reason === undefined ? state : `${state}: ${reason}`,
    '–',
    queued === 0 ? '0' : `${count(queued)} messages, ${bytes(queuedBytes)}`,
    dropsText(dropped),
  ]);
}

function waitingText({ backlogMessages, backlogBytes, backlogAgeMs }: Waiting): string {
  if (backlogMessages === 0) return '0';
  return `${count(backlogMessages)} records, ${bytes(backlogBytes)}, ${duration(backlogAgeMs)}`;
}

function dropsText(droppedBy: Readonly<Record<string, number>>): string {
  return Object.entries(droppedBy)
    .filter(([, dropped]) => dropped > 0)
    .map(([cause, dropped]) => `${cause} ${count(dropped)}`)
    .join(', ');
}

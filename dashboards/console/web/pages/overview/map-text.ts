import type { BrokerRow, GatewayRow, LinkRow, Overview, PartState } from '../../../model/types.ts';
import { bytes, count, duration, rate } from '../../format.ts';

export interface NodeText {
  name: string;
  state: PartState;
  /** Shown in the corner. */
  tag?: string;
  narrowTag?: string;
  lines: [string, string];
  narrowLines: [string, string];
}

interface Link {
  a: string;
  b: string;
  state: PartState;
  label: string;
  /** The backlog in journal records, each of which can hold many messages; empty if there is none. */
  waiting: string;
  /** Shorter forms for phones. */
  narrowLabel: string;
  narrowWaiting: string;
  title: string;
}

export function devicesText({ devices, readingsPerS }: Overview): NodeText {
  const first = `${count(devices.online)} of ${count(devices.total)} online`;
  const second = `${rate(readingsPerS)} readings/s`;
  return {
    name: 'Devices',
    state: devices.total === 0 ? 'unknown' : 'up',
    lines: [first, second],
    narrowLines: [first, second],
  };
}

export function brokerText({ id, state, address, health }: BrokerRow): NodeText {
  if (state !== 'up' || health === null) {
    const what = state === 'down' ? 'no response' : 'no metrics yet';
    return { name: id, state, lines: [what, address], narrowLines: [what, address] };
  }
  return {
    name: id,
    state,
    ...(health.isDraining && { tag: 'draining' }),
    lines: [
      `${rate(health.publishedPerS)} msg/s · ${count(health.connections)} clients`,
      `${count(health.queued)} queued`,
    ],
    narrowLines: [
      `${rate(health.publishedPerS)} msg/s`,
      health.isDraining ? `draining: ${count(health.connections)}` : `${count(health.connections)} clients`,
    ],
  };
}

/** Whether a gateway responds, but cannot reach a majority of the gateways. */
export const isCutOff = ({ replicas }: Overview, gateway: string): boolean =>
  replicas.some(({ id, state }) => id === gateway && state === 'cut off');

export function gatewayText({ id, state, address, status }: GatewayRow, isCutOff: boolean): NodeText {
  if (state !== 'up' || status === null) {
    const what = state === 'down' ? 'no response' : 'no metrics yet';
    return { name: id, state, lines: [what, address], narrowLines: [what, address] };
  }
  const waiting =
    status.bufferReadings === 0
      ? 'buffer empty'
      : `${count(status.bufferReadings)} buffered, ${bytes(status.bufferBytes)}`;
  return {
    name: id,
    state,
    ...(status.agreement.role === 'leader' && { tag: 'leader', narrowTag: '★' }),
    ...(isCutOff && { tag: 'cut off', narrowTag: '!' }),
    lines: [
      `${rate(status.storedPerS)} stored/s${isCutOff ? '' : ` · ${status.shards} shards`}`,
      status.brokerUp ? waiting : 'no broker',
    ],
    narrowLines: [
      `${rate(status.storedPerS)} /s`,
      status.brokerUp ? `${count(status.bufferReadings)} buffered` : 'no broker',
    ],
  };
}

export function storeText({ store, gateways }: Overview): NodeText {
  const answer =
    store.state === 'down'
      ? 'no response'
      : store.roundTripMs === null
        ? 'no metrics yet'
        : `latency ${duration(store.roundTripMs)}`;
  const down = Math.max(
    0,
    ...gateways.map(({ state, status }) => (state === 'up' && status?.storeUp ? status.storesDown : 0)),
  );
  const lines: NodeText['lines'] = [answer, down > 0 ? `${down} of the stores unreachable` : store.address];
  return { name: 'Store', state: store.state, ...(down > 0 && { tag: 'degraded' }), lines, narrowLines: lines };
}

export function gatewayEdge({ state, status }: GatewayRow, what: 'brokerUp' | 'storeUp'): PartState {
  if (state !== 'up' || status === null) return state;
  if (!status[what]) return 'down';
  // `storeUp` is the result of the last write, and a gateway without a broker has nothing new to write.
  return status.brokerUp ? 'up' : 'unknown';
}

/** One link per broker pair: up if either end reports so, with both backlogs summed. */
export function linksOf(brokers: readonly BrokerRow[]): Link[] {
  const stateOf = new Map(brokers.map(({ id, state }) => [id, state]));
  const pairs = new Map<string, { a: string; b: string; ends: LinkRow[] }>();
  for (const broker of brokers) {
    for (const link of broker.links) {
      if (!stateOf.has(link.peer)) continue;
      const [a, b] = [broker.id, link.peer].sort() as [string, string];
      const pair = pairs.get(`${a} ${b}`) ?? { a, b, ends: [] };
      // Shows the link to a down broker as down, since the reporting broker may not have noticed yet.
      pair.ends.push(stateOf.get(link.peer) === 'down' ? { ...link, state: 'down' } : link);
      pairs.set(`${a} ${b}`, pair);
    }
  }
  return [...pairs.values()].map(({ a, b, ends }) => linkOf(a, b, ends));
}

function linkOf(a: string, b: string, ends: readonly LinkRow[]): Link {
  const best = ends.find(({ state }) => state === 'up') ?? (ends[0] as LinkRow);
  const messages = ends.reduce((sum, { backlogMessages }) => sum + backlogMessages, 0);
  const backlogBytes = ends.reduce((sum, end) => sum + end.backlogBytes, 0);
  const age = duration(Math.max(...ends.map(({ backlogAgeMs }) => backlogAgeMs)));
  const isUp = best.state === 'up';
  const state = isUp ? (best.roundTripMs === null ? 'up' : duration(best.roundTripMs)) : best.state;
  const waiting = messages === 0 ? '' : `${count(messages)} ${messages === 1 ? 'record' : 'records'}, ${age}`;
  return {
    a,
    b,
    state: isUp ? 'up' : 'down',
    label: `link ${state}`,
    waiting,
    narrowLabel: state,
    narrowWaiting: messages === 0 ? '' : count(messages),
    title: `${a} – ${b}: ${state}${messages === 0 ? '' : `, ${waiting}, ${bytes(backlogBytes)}`}`,
  };
}

export function hintOf({ brokers, gateways, listeningTo }: Overview): string {
  const up = (rows: readonly { state: PartState }[]): string =>
    `${rows.filter(({ state }) => state === 'up').length} of ${rows.length}`;
  const listening = listeningTo === null ? 'no broker connection' : `connected to ${listeningTo}`;
  return `${up(brokers)} brokers and ${up(gateways)} gateways up · ${listening}`;
}

import type { DataFrame, DataMessage } from '../wire/index.ts';
import type { OutflowOptions } from './outflow-options.ts';

/** Limit on destinations per frame: the width of a message's destination bitmask. */
export const DESTINATIONS_MAX = 32;

export function headerOf({
  port,
  limits,
}: Pick<OutflowOptions, 'port' | 'limits'>): Pick<DataFrame, 'origin' | 'incarnation' | 'hopsLeft' | 'isVolatile'> {
  return { origin: port.brokerId, incarnation: port.incarnation, hopsLeft: limits.hopsMax, isVolatile: false };
}

/** The frame reduced to some of its destinations and their messages. Even without messages, it advances their positions. */
export function partOf(frame: DataFrame, indexes: readonly number[]): DataFrame {
  if (indexes.length === frame.destinations.length) return frame;
  const destinations = indexes.map((index) => frame.destinations[index] as DataFrame['destinations'][number]);
  const messages: DataMessage[] = [];
  for (const message of frame.messages) {
    let to = 0;
    indexes.forEach((from, at) => {
      if ((message.to & (1 << from)) !== 0) to |= 1 << at;
    });
    const shares = message.shares?.flatMap(({ filter, to: from }) => {
      const at = indexes.indexOf(from);
      return at < 0 ? [] : [{ filter, to: at }];
    });
    if (to === 0 && (shares === undefined || shares.length === 0)) continue;
    const { shares: _all, ...rest } = message;
    messages.push(shares === undefined || shares.length === 0 ? { ...rest, to } : { ...rest, to, shares });
  }
  return { ...frame, destinations, messages };
}

/** Groups node indexes by a key such as the next hop, omitting nodes without a key. */
export function groupBy(nodes: readonly string[], keyOf: (node: string) => string | undefined): Map<string, number[]> {
  const groups = new Map<string, number[]>();
  nodes.forEach((node, index) => {
    const key = keyOf(node);
    if (key === undefined) return;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [index]);
    else group.push(index);
  });
  return groups;
}

/** Whether the frame only asks the destination for its stream position. Such a query is queued in order with data frames. */
export function isPositionQuery({ isVolatile, until }: DataFrame): boolean {
  return !isVolatile && until === 0;
}

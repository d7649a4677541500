import { z } from 'zod';
import {
  brokerFindingsSchema,
  type DeviceRejections,
  type Rejection,
  rejectionSchema,
  type Sighting,
  sightingSchema,
  type TracedMessage,
  type TraceHop,
  type TraceView,
  traceHopSchema,
} from '../../../core/protocol/index.ts';

/** One gateway's findings about a device, and those of the brokers that it can reach. */
export const findingsSchema = z.object({
  gateway: z.string(),
  /** The broker that the gateway is connected to. */
  via: z.string().optional(),
  /** Null for a broker that did not respond. */
  brokers: z.array(z.tuple([z.string(), brokerFindingsSchema.nullable()])),
  /** The owner of each shard, as far as this gateway knows. */
  owners: z.array(z.string()),
  bufferFault: traceHopSchema.pick({ code: true, detail: true }).optional(),
  rejections: z.array(rejectionSchema),
  sightings: z.array(sightingSchema).optional(),
  /** The gateway's trace covers the messages received from this time on. */
  sinceMs: z.number().optional(),
  isFull: z.boolean(),
});
export type Findings = z.infer<typeof findingsSchema>;

const REJECTIONS_MAX = 50;

export function mergeRejections(all: readonly Findings[], gateways: readonly string[]): DeviceRejections {
  const brokers = brokersIn(all);
  const latest = (rejections: Rejection[]): Rejection[] =>
    rejections.sort((one, other) => other.atMs - one.atMs).slice(0, REJECTIONS_MAX);
  const silentBrokers = all.flatMap((each) => each.brokers.map(([id]) => id)).filter((id) => !brokers.has(id));
  const silentGateways = gateways.filter((id) => !all.some(({ gateway, via }) => gateway === id && via !== undefined));
  return {
    rejections: latest([...brokers.values(), ...all].flatMap(({ rejections }) => rejections)),
    unattributed: latest([...brokers.values()].flatMap(({ unattributed }) => unattributed)),
    unreachable: [...new Set([...silentBrokers, ...silentGateways])].sort(),
  };
}

/** Merges each node's view of each traced message. For a message that no gateway has fetched, explains where it is waiting. */
export function mergeTrace(all: readonly Findings[]): Pick<TraceView, 'messages' | 'isFull' | 'account' | 'logins'> {
  const brokers = [...brokersIn(all).values()];
  const atBrokers = new Map(brokers.flatMap(({ sightings = [] }) => sightings).map((each) => [each.id, each]));
  const messages = new Map<string, TracedMessage>();
  for (const { via, sightings = [] } of all) {
    for (const sighting of sightings) {
      const message = withOutcome(sighting, [...hopsToGateway(sighting, atBrokers, via), ...sighting.hops]);
      // After a failover two gateways may report the message; the first report that is not `waiting` wins.
      if ((messages.get(sighting.id)?.outcome ?? 'waiting') === 'waiting') messages.set(sighting.id, message);
    }
  }
  for (const [id, sighting] of atBrokers) {
    if (messages.has(id)) continue;
    const next = sighting.shard === undefined ? [] : [nextHop(sighting, sighting.shard, all)];
    messages.set(id, withOutcome(sighting, [...sighting.hops, ...next]));
  }
  return {
    messages: [...messages.values()].sort((one, other) => one.receivedMs - other.receivedMs),
    isFull: [...brokers, ...all].some(({ isFull }) => isFull),
    account: brokers[0]?.account,
    logins: brokers.flatMap(({ logins }) => logins),
  };
}

function brokersIn(all: readonly Findings[]): Map<string, NonNullable<Findings['brokers'][number][1]>> {
  const answers = all.flatMap(({ brokers }) => brokers);
  return new Map(answers.flatMap(([id, findings]) => (findings === null ? [] : [[id, findings] as const])));
}

function hopsToGateway(
  { id, broker, receivedMs, hops }: Sighting,
  atBrokers: ReadonlyMap<string, Sighting>,
  via: string | undefined,
): TraceHop[] {
  // Substitutes a broker hop if the broker reported none, as when only the payload names the device.
  const received: TraceHop = { hop: 'broker', node: broker, atMs: receivedMs, state: 'passed', detail: 'received' };
  const first = atBrokers.get(id)?.hops ?? [received];
  if (via === undefined || via === broker) return first;
  return [...first, { hop: 'link', node: via, atMs: hops[0]?.atMs, state: 'passed', detail: `relayed from ${broker}` }];
}

function nextHop({ id, broker, receivedMs }: Sighting, shard: number, all: readonly Findings[]): TraceHop {
  const kept = `The message stays in the journal of ${broker}.`;
  const owner = all.find(({ gateway, owners }) => owners[shard] === gateway);
  if (owner === undefined) {
    const node = all[0]?.owners[shard] ?? '';
    const detail = `No running gateway owns shard ${shard}. ${kept}`;
    return { hop: 'gateway', node, state: 'waiting', code: 'NO_SHARD_OWNER', detail };
  }
  const { gateway: node, via, bufferFault, brokers } = owner;
  if (via === undefined) {
    const detail = `${node} is not connected to a broker. ${kept}`;
    return { hop: 'gateway', node, state: 'waiting', code: 'GATEWAY_DISCONNECTED', detail };
  }
  const origin = new Map(brokers).get(broker);
  if (!origin) {
    const detail = `${via}, the broker of ${node}, cannot reach ${broker}. ${kept}`;
    return { hop: 'link', node: via, state: 'waiting', code: 'LINK_DOWN', detail };
  }
  if (origin.filtered.includes(id)) {
    const detail = `A topic filter on a link between ${broker} and ${via} withholds it.`;
    return { hop: 'link', node: via, state: 'stopped', code: 'LINK_FILTERED', detail };
  }
  if (bufferFault !== undefined) return { hop: 'buffer', node, state: 'waiting', ...bufferFault };
  const at = { hop: 'gateway', node } as const;
  if (owner.isFull || owner.sinceMs === undefined)
    return { ...at, state: 'unknown', detail: `${node} has reached a limit of tracing.` };
  if (receivedMs < owner.sinceMs)
    return {
      ...at,
      state: 'unknown',
      detail: `${node} joined the trace after the message arrived, as after a restart.`,
    };
  return { ...at, state: 'waiting', detail: `Not yet fetched from shard ${shard}.` };
}

function withOutcome(sighting: Sighting, hops: TraceHop[]): TracedMessage {
  const states = ['waiting', 'stopped', 'ignored', 'unknown'] as const;
  return { ...sighting, hops, outcome: states.find((state) => hops.some((hop) => hop.state === state)) ?? 'stored' };
}

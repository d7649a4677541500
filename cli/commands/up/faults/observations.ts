/** Turns what the parts report about themselves into the lines of a fault's timeline. */
import { count } from '../../../../core/base/command/output.ts';
import { type GatewayStatus, SHARD_COUNT } from '../../../../core/protocol/index.ts';
import type { ClockAverage } from '../../../../core/protocol/status/clock-status.ts';
import { verdictOf } from '../../../../core/protocol/verdict.ts';
import type { MeshStatus } from '../../../offline/status/status.ts';

type Observation = [node: string, subject: string, text: string];

export function leaderOf({ gateways }: MeshStatus): GatewayStatus | undefined {
  const claimants = gateways.filter(({ id, agreement }) => agreement.leader === id);
  return claimants.sort((one, other) => other.agreement.term - one.agreement.term)[0];
}

/** The owners under the newest shard map; undefined while some shard has none that responds. */
export function shardOwners({ gateways }: MeshStatus): string[] | undefined {
  const epoch = Math.max(...gateways.map(({ sharding }) => sharding.epoch));
  const owners = gateways.filter(({ sharding }) => sharding.epoch === epoch && sharding.owned.length > 0);
  const owned = owners.reduce((sum, { sharding }) => sum + sharding.owned.length, 0);
  return owned === SHARD_COUNT ? owners.map(({ id }) => id) : undefined;
}

/** The clocks that the last Berkeley round compared. */
export const clocksOf = (mesh: MeshStatus): ClockAverage['clocks'] => leaderOf(mesh)?.time.lastAverage?.clocks ?? [];
export const outliersOf = (mesh: MeshStatus): ClockAverage['clocks'] =>
  clocksOf(mesh).filter(({ isOutlier }) => isOutlier);

const reachesStores = ({ stores = [] }: GatewayStatus): boolean => stores.every(({ isUp }) => isUp);

/** The present states. The timeline shows one when its text changes. */
export function* statesOf(mesh: MeshStatus): Generator<Observation> {
  for (const { id } of [...mesh.brokersDown, ...mesh.gatewaysDown]) yield [id, 'up', 'no response'];
  for (const { id } of [...mesh.brokers, ...mesh.gateways]) yield [id, 'up', 'responding again'];
  for (const { id, links } of mesh.brokers)
    for (const { peer, state } of links)
      yield [id, peer, `federation link to ${peer} ${state === 'up' ? 'up' : 'down'}`];
  const leader = leaderOf(mesh);
  // The leader comes first, so that its election precedes its followers' lines.
  for (const gateway of new Set([...(leader ? [leader] : []), ...mesh.gateways])) {
    const { id, agreement, membership, brokerUp } = gateway;
    const role = agreement.leader === id ? 'elected leader' : `following ${agreement.leader}`;
    yield [id, 'leader', agreement.leader ? `${role} in term ${agreement.term}` : 'no leader'];
    yield [id, 'broker', brokerUp ? 'connected to a broker' : 'no broker'];
    const outage = gateway.storeUp ? 'one store unreachable, writing to the others' : 'store unreachable';
    yield [id, 'store', reachesStores(gateway) ? 'writing to the store again' : outage];
    if (gateway !== leader) continue;
    for (const { name, state } of membership.members) yield ['SWIM', name, `${name} is ${state}`];
  }
  for (const { name, isOutlier } of clocksOf(mesh))
    yield [
      'Berkeley',
      name,
      `${name} is ${isOutlier ? 'an outlier, left out of' : 'close enough to count in'} the average`,
    ];
  const owners = shardOwners(mesh);
  if (owners) yield ['Shards', '', `all ${SHARD_COUNT} on ${owners.join(', ')}`];
}

/** Figures that change all the time, and so are shown once, at the height of the fault. */
export function* figuresOf(mesh: MeshStatus): Generator<Observation> {
  const buffered = mesh.gateways.reduce((sum, each) => sum + (each.storeUp ? 0 : each.buffer.readings), 0);
  if (buffered > 0) yield ['Buffers', '', `${count(buffered)} readings waiting on disk`];
  for (const { name, offsetMs } of outliersOf(mesh))
    yield [name, 'offset', `slewing towards the average, ${Math.abs(offsetMs).toFixed(1)} ms to go`];
}

/** Everything that is wrong: the verdict of `status`, and the outages that it tolerates. */
export function* troublesOf(mesh: MeshStatus): Generator<{ code: string; reason: string }> {
  yield* verdictOf(mesh);
  const outages = [
    ...mesh.gatewaysDown,
    ...mesh.gateways.filter((each) => !(each.brokerUp && reachesStores(each) && each.agreement.leader)),
    ...mesh.brokers.filter(({ links }) => links.some(({ state }) => state !== 'up')),
  ];
  for (const { id } of outages) yield { code: id, reason: `${id} is not fully connected.` };
  for (const { name } of outliersOf(mesh))
    yield { code: `${name} clock`, reason: `The clock of ${name} is an outlier.` };
}

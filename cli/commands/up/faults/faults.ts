import { LatticeError } from '../../../../core/base/errors/index.ts';
import { outputOf } from '../../../../core/clients/store-client/index.ts';
import type { Endpoints } from '../../../../core/site/local-mesh/index.ts';
import type { FaultName } from '../../../../dashboards/console/model/faults.ts';
import type { MeshStatus } from '../../../offline/status/status.ts';
import type { HookMessage } from './gateway-hook.ts';
import { leaderOf, outliersOf, shardOwners } from './observations.ts';

/** Clocks more than 20 ms apart are outliers, and are slewed by 0.5 ms a second, so this one stays out for about 16 s. */
const SKEW_MS = 28;

export interface Fault {
  target: string;
  /** A signal that ends the process, or a message to its hook. */
  cause: NodeJS.Signals | HookMessage;
  /** The timeline's texts for the start and, unless the mesh undoes the fault itself, the end. */
  acts: [string, string?];
  /** Whether the mesh has reacted, so that the fault may end. */
  hasShown(mesh: MeshStatus): boolean;
}

export function refuse(reason: string): never {
  throw new LatticeError('DEMO_FAULT_REFUSED', reason);
}

/** Chooses the fault's target. Throws DEMO_FAULT_REFUSED if this mesh is too small to tolerate the fault. */
export function planFault(name: FaultName, mesh: MeshStatus, { brokers, gateways, store }: Endpoints): Fault {
  if (name === 'store') {
    if (!outputOf(store).isEmbedded) refuse('The demo does not stop an external database.');
    return {
      target: 'store',
      cause: 'SIGTERM',
      acts: ['Stop the store', 'Start the store'],
      hasShown: (now) => now.gateways.every(({ stores }) => stores?.some(({ isUp }) => !isUp)),
    };
  }
  const kill = (target: string, title: string, hasShown: Fault['hasShown']): Fault => ({
    target,
    cause: 'SIGKILL',
    acts: [`Kill ${title}`, `Restart ${target}`],
    hasShown,
  });
  if (name === 'broker') {
    if (brokers.length < 2) refuse('This fault needs two brokers.');
    // Spares the first broker, whose address the banner gives to the user's own clients.
    const { id } = brokers.at(-1)!;
    return kill(id, id, (now) => now.brokers.every(({ links }) => links.some(({ state }) => state !== 'up')));
  }
  if (gateways.length < 3) refuse('This fault needs three gateways, so that a majority remains.');
  const leader = leaderOf(mesh)?.id ?? refuse('The gateways have no leader yet.');
  const isReplaced = (id: string) => (now: MeshStatus) => shardOwners(now)?.includes(id) === false;
  if (name === 'leader') return kill(leader, `the leader, ${leader}`, isReplaced(leader));
  const { id, http } = gateways.findLast((each) => each.id !== leader)!;
  if (name === 'partition')
    return {
      target: id,
      cause: { cutExceptPort: Number(new URL(http).port) },
      acts: [`Cut ${id} off from the gateways, brokers and store`, `Reconnect ${id}`],
      hasShown: isReplaced(id),
    };
  return {
    target: id,
    cause: { clockAheadMs: SKEW_MS },
    acts: [`Set the clock of ${id} ${SKEW_MS} ms ahead`],
    hasShown: (now) => outliersOf(now).length > 0,
  };
}

/**
 * The engines that can replace the built-in Raft, with their titles. A driver's name is also its option, and its key in the saved
 * engines, the endpoints and a join request.
 */
export const COORDINATORS = { etcd: 'etcd', zookeeper: 'ZooKeeper' } as const;
export type CoordinatorDriver = keyof typeof COORDINATORS;
export const COORDINATOR_DRIVERS = Object.keys(COORDINATORS) as CoordinatorDriver[];

type ByDriver = { [Driver in CoordinatorDriver]?: unknown };

/** The engine that has an entry, with that entry; undefined for the built-in Raft. */
export function coordinatorIn<T extends ByDriver>(
  entries: T | undefined,
): { driver: CoordinatorDriver; title: string; entry: NonNullable<T[CoordinatorDriver]> } | undefined {
  for (const driver of COORDINATOR_DRIVERS) {
    const entry = entries?.[driver];
    if (entry !== undefined && entry !== null) return { driver, title: COORDINATORS[driver], entry };
  }
  return undefined;
}

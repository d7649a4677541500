import type { Advertisement } from './advertisement.ts';

export interface Routes {
  /** Sorted by name, excluding this broker. */
  readonly reachable: readonly string[];
  /** Undefined for an unreachable broker and for this one. */
  nextHop(node: string): string | undefined;
  /** The hops to `node`, ending with `node`. */
  path(node: string): readonly string[] | undefined;
}

/**
 * Breadth-first shortest paths by hop count. An edge needs both ends to list each other, and a leaf ends a path.
 *
 * Ties go to the lexicographically smallest path. Its suffix is also the smallest from the next hop, so brokers with equal
 * databases agree on the whole path, and routing is loop-free.
 */
export function shortestPaths(own: string, advertisementOf: (node: string) => Advertisement | undefined): Routes {
  const previous = new Map<string, string>();
  const nextHops = new Map<string, string>();
  const queue = [own];
  for (const node of queue) {
    const advertisement = advertisementOf(node);
    if (advertisement === undefined || (advertisement.isLeaf && node !== own)) continue;
    for (const neighbour of advertisement.neighbours.toSorted()) {
      if (neighbour === own || nextHops.has(neighbour)) continue;
      if (advertisementOf(neighbour)?.neighbours.includes(node) !== true) continue;
      previous.set(neighbour, node);
      nextHops.set(neighbour, nextHops.get(node) ?? neighbour);
      queue.push(neighbour);
    }
  }
  return {
    reachable: queue.slice(1).sort(),
    nextHop: (node) => nextHops.get(node),
    path: (node) => {
      if (!nextHops.has(node)) return undefined;
      const path: string[] = [];
      for (let hop: string | undefined = node; hop !== undefined && hop !== own; hop = previous.get(hop))
        path.push(hop);
      return path.reverse();
    },
  };
}

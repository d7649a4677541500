import { describe, expect, it } from 'vitest';
import { firstOf, sweep } from '../../../support/tier.ts';
import { SimMesh } from './sim-mesh.ts';

/** Set this to replay a failed seed. */
const GIVEN_SEED = process.env['LATTICE_SIM_SEED'];
const SEEDS = GIVEN_SEED === undefined ? Number(process.env['LATTICE_SIM_SEEDS'] ?? sweep(4, 60)) : 1;

const TOPOLOGIES: Record<string, [string, string][]> = {
  ring: [
    ['a', 'b'],
    ['b', 'c'],
    ['c', 'd'],
    ['d', 'a'],
  ],
  mesh: [
    ['a', 'b'],
    ['a', 'c'],
    ['a', 'd'],
    ['b', 'c'],
    ['b', 'd'],
    ['c', 'd'],
  ],
  chain: [
    ['a', 'b'],
    ['b', 'c'],
    ['c', 'd'],
  ],
};

/** Injects faults for one minute under continuous publishing. After recovery, every subscriber must have every message. */
async function faultyMinute(seed: string, name: string): Promise<void> {
  const edges = TOPOLOGIES[name] as [string, string][];
  // Small windows and batches exercise the boundary cases.
  const limits = { windowBytesMax: 2_000, batchBytes: 400, creditBytes: 4_000, queueBytesMax: 6_000 };
  const mesh = await SimMesh.start({ seed, edges, delayMs: 2, jitterMs: 6, limits });
  const { random } = mesh;
  const ids = [...mesh.brokers.keys()];
  for (const broker of mesh.brokers.values()) {
    broker.subscribe('t/#');
    broker.subscribe(`only/${broker.brokerId}`);
  }
  await mesh.until(() => ids.every((id) => mesh.node(id).reachable.length === ids.length - 1), 5_000);
  await mesh.run(200);
  const acknowledged = new Map<string, string[]>(ids.map((id) => [id, []]));
  /** Acknowledged messages that have a single subscriber, keyed by its broker. */
  const acknowledgedFor = new Map<string, string[]>(ids.map((id) => [id, []]));
  let sent = 0;
  const publish = (): void => {
    for (const id of ids) {
      if (!mesh.nodes.has(id) || random.next() < 0.3) continue;
      void mesh.broker(id).publish('nobody/wants/this', 'x');
      const wanting = ids[random.below(ids.length)] as string;
      const single = `${sent++}`;
      void mesh
        .broker(id)
        .publish(`only/${wanting}`, single)
        .then(() => acknowledgedFor.get(wanting)?.push(single));
      if (random.next() < 0.5) continue;
      const text = `${sent++}`;
      void mesh
        .broker(id)
        .publish(`t/${id}/${random.below(3)}`, text)
        .then(() => acknowledged.get(id)?.push(text));
    }
  };
  for (let round = 0; round < 120; round++) {
    publish();
    await mesh.run(random.below(100));
    publish();
    const [a, b] = edges[random.below(edges.length)] as [string, string];
    const id = ids[random.below(ids.length)] as string;
    const dice = random.next();
    if (dice < 0.15) mesh.cut(a, b);
    else if (dice < 0.25) mesh.silence(a, b);
    else if (dice < 0.5) mesh.mend(a, b);
    else if (dice < 0.56 && mesh.nodes.size === ids.length) mesh.kill(id);
    else if (dice < 0.7) for (const dead of ids.filter((each) => !mesh.nodes.has(each))) await mesh.revive(dead);
    await mesh.run(random.below(400));
  }
  for (const id of ids) if (!mesh.nodes.has(id)) await mesh.revive(id);
  for (const [a, b] of edges) mesh.mend(a, b);
  // No broker restarts from here on, so its `deliveries` list is only appended to. Each poll can therefore continue at index `read`.
  const subscribers = ids.map((id) => ({ id, got: new Set<string | undefined>(), read: 0 }));
  const isDone = (): boolean =>
    subscribers.every((subscriber) => {
      const { id, got } = subscriber;
      const { deliveries } = mesh.broker(id);
      for (const text of deliveries.slice(subscriber.read)) got.add(text.split(' ')[1]);
      subscriber.read = deliveries.length;
      const own = acknowledgedFor.get(id) ?? [];
      return [own, ...acknowledged.values()].every((texts) => texts.every((text) => got.has(text)));
    });
  await mesh.until(isDone, 30_000);
  await mesh.run(5_000);
  for (const id of ids) {
    const { deliveries } = mesh.broker(id);
    expect(new Set(deliveries).size, 'no copy twice').toBe(deliveries.length);
    for (const origin of ids) {
      const numbers = deliveries
        .filter((text) => text.startsWith(`t/${origin}/`))
        .map((text) => Number(text.split(' ')[1]));
      expect(numbers, `the order of ${origin} at ${id}`).toEqual(numbers.toSorted((one, other) => one - other));
    }
    for (const other of ids) if (other !== id) expect(mesh.node(id).backlogOf(other)).toBe(0);
  }
}

describe('links that break, fall silent and come back, brokers that are killed', () => {
  it.each(firstOf(Object.keys(TOPOLOGIES)))(
    `lose nothing that was acknowledged, double nothing, keep the order: ${SEEDS} seeds of a %s`,
    async (name) => {
      for (let i = 0; i < SEEDS; i++) {
        const seed = GIVEN_SEED ?? `${name}-${i}`;
        await faultyMinute(seed, name).catch((error: unknown) => {
          throw new Error(`LATTICE_SIM_SEED=${seed}: ${(error as Error).message}`, { cause: error });
        });
      }
    },
    60_000 + 2_000 * SEEDS,
  );
});

import { describe, expect, it } from 'vitest';
import { firstOf, sweep } from '../../../support/tier.ts';
import { SimReplication } from './sim-replication.ts';

/** Set this to replay a failed seed. */
const GIVEN_SEED = process.env['LATTICE_SIM_SEED'];
const SEEDS = GIVEN_SEED === undefined ? Number(process.env['LATTICE_SIM_SEEDS'] ?? sweep(2, 10)) : 1;

async function until(site: SimReplication, condition: () => boolean, withinMs: number): Promise<void> {
  for (let waitedMs = 0; !condition(); waitedMs += 100) {
    if (waitedMs > withinMs) throw new Error(`not within ${withinMs} ms: ${site.ids.map((id) => site.stateOf(id))}`);
    await site.mesh.run(100);
  }
}

async function started(count: number): Promise<SimReplication> {
  const site = await SimReplication.start('fixed', count);
  await heal(site);
  return site;
}

/** Ends all faults, and waits until every journal has all its copies. */
async function heal(site: SimReplication): Promise<void> {
  const { mesh, ids } = site;
  site.lossRate = 0;
  for (const id of ids) {
    site.machine(id).isFull = false;
    if (!mesh.nodes.has(id)) await site.revive(id, 'crash');
  }
  for (const [a, b] of mesh.edges) mesh.mend(a, b);
  for (const id of ids) site.publish(id);
  const isCopied = (origin: string): boolean => {
    const journal = site.journalOf(origin);
    const held = ids.map((holder) => site.heldBy(holder, origin));
    const holders = held.filter((records) => journal.every((id) => records.has(id)));
    return site.stateOf(origin) === 'replicated' && holders.length >= Math.min(2, ids.length - 1);
  };
  await until(site, () => ids.every(isCopied), 15_000);
}

/** Publishes under faults. A machine loses its journal only after the previous loss has been repaired. */
async function faultyRun(seed: string, count: number): Promise<void> {
  const site = await SimReplication.start(seed, count);
  const { mesh, ids } = site;
  const { random } = mesh;
  const pick = <T>(among: readonly T[]): T => among[random.below(among.length)] as T;
  const atRisk = new Set<string>();
  for (let loss = 0; loss < 4; loss++) {
    for (let round = 0; round < 20; round++) {
      for (const id of ids)
        for (let n = random.below(3); n > 0; n--) site.publish(id, random.below(40) === 0 ? 2_000 : 0);
      await mesh.run(random.below(15));
      const [id, [a, b], dice] = [pick(ids), pick(mesh.edges), random.next()];
      if (dice < 0.1) mesh.cut(a, b);
      else if (dice < 0.17) for (const edge of mesh.edges) edge.includes(id) && mesh.silence(...edge);
      else if (dice < 0.35) for (const edge of mesh.edges) mesh.mend(...edge);
      else if (dice < 0.45) site.lossRate = pick([0, 0.05, 0.3]);
      else if (dice < 0.53) site.machine(id).isFull = !site.machine(id).isFull;
      else if (dice < 0.7) site.checkpoint(id);
      else if (!mesh.nodes.has(id)) await site.revive(id, pick(['crash', 'power cut']));
      else if (dice < 0.85) site.kill(id);
      await mesh.run(pick([10, 100, 1_500]));
    }
    const victim = pick(ids);
    site.publish(victim);
    await mesh.run(random.below(20));
    if (mesh.nodes.has(victim)) site.kill(victim);
    for (const { origin, id, isSingle } of site.acknowledged) if (origin === victim && isSingle) atRisk.add(id);
    await site.revive(victim, pick(['wipe', 'wipe', 'restore']));
    await heal(site);
    await until(
      site,
      () => ids.every((id) => [...site.machine(id).copies].every(({ label }) => !label.isEnded)),
      9_000,
    );
  }
  expect(site.violations).toEqual([]);
  const surviving = new Set([...ids.flatMap((id) => site.journalOf(id)), ...site.recovered]);
  expect(site.acknowledged.filter(({ id }) => !surviving.has(id) && !atRisk.has(id))).toEqual([]);
  expect(site.acknowledged.filter(({ isSingle }) => !isSingle).length).toBeGreaterThan(10);
}

describe('replication under crashes, wipes, restores, partitions, full disks and frame loss', () => {
  it.each(firstOf([2, 3, 4]))(
    `keeps every acknowledged record on two disks, unless the broker reports one copy: ${SEEDS} seeds of %i brokers`,
    async (count) => {
      for (let i = 0; i < SEEDS; i++) {
        const seed = GIVEN_SEED ?? `${count}-${i}`;
        await faultyRun(seed, count).catch((error: unknown) => {
          throw new Error(`LATTICE_SIM_SEED=${seed}: ${(error as Error).message}`, { cause: error });
        });
      }
    },
    60_000 + 2_000 * SEEDS,
  );

  it('keeps the records of a seed that forked a journal', () => faultyRun('4-32', 4));
});

describe('without a second copy', () => {
  it('one of three brokers stops when it is cut off, while the others do not wait for it', async () => {
    const site = await started(3);
    for (const other of ['b', 'c']) site.mesh.silence('a', other);
    site.acknowledged.length = 0;
    for (const id of site.ids) site.publish(id);
    await site.mesh.run(100);
    expect(site.acknowledged.map(({ origin }) => origin).sort()).toEqual(['b', 'c']);
    await until(site, () => site.stateOf('a') === 'stopped', 3_500);
    await site.mesh.run(60_000);
    expect(site.ids.map((id) => site.stateOf(id))).toEqual(['stopped', 'replicated', 'replicated']);
    expect(site.acknowledged).toHaveLength(2);
    const copiesOf = (id: string) =>
      site
        .replication(id)
        .holder.list()
        .toSorted((x, y) => x.origin.localeCompare(y.origin));
    expect(copiesOf('a').map(({ state }) => state)).toEqual(['live', 'live']);
    expect(copiesOf('b')[0]).toMatchObject({ origin: 'a', state: 'unreachable', isLongest: true, holders: ['b', 'c'] });
    expect(copiesOf('c')[0]).toMatchObject({ origin: 'a', state: 'unreachable', isLongest: false });
    await heal(site);
  });

  it('the last of two carries on after three seconds, and says so until the copy has caught up', async () => {
    const site = await started(2);
    site.mesh.silence('a', 'b');
    site.acknowledged.length = 0;
    site.publish('a');
    await site.mesh.run(2_000);
    expect(site.acknowledged).toEqual([]);
    await site.mesh.run(1_500);
    expect(site.acknowledged).toMatchObject([{ isSingle: true }]);
    expect(site.replication('a').state()).toMatchObject({ state: 'single', reason: 'b is unreachable' });
    await heal(site);
  });

  it('a holder with a full disk is no copy', async () => {
    const site = await started(3);
    site.machine('b').isFull = true;
    site.publish('a');
    await site.mesh.run(5_000);
    expect(site.replication('a').state()).toMatchObject({ state: 'replicated', holders: ['c'] });
    site.machine('c').isFull = true;
    site.publish('a');
    await site.mesh.run(5_000);
    const reason = 'b cannot write a copy (DISK_FULL), c cannot write a copy (DISK_FULL)';
    expect(site.replication('a').state()).toMatchObject({ state: 'single', reason });
    expect(
      site
        .replication('b')
        .holder.list()
        .find(({ origin }) => origin === 'a')?.holders,
    ).toBeUndefined();
    await heal(site);
    expect(site.violations).toEqual([]);
  });

  it('a broker whose peers run without replication carries on, and names them', async () => {
    const site = await SimReplication.start('fixed', 3, ['b', 'c']);
    await until(site, () => site.stateOf('a') === 'single', 9_000);
    expect(site.replication('a').state().reason).toMatch(/^b does not run with ack replicated, c /);
  });
});

describe('copies', () => {
  it('a wiped origin gets a new copy beside the old one, which stays until its users are done', async () => {
    const site = await started(2);
    const journal = site.journalOf('a');
    site.isRecovering = false;
    site.kill('a');
    await site.revive('a', 'wipe');
    await heal(site);
    site.kill('b');
    await site.revive('b', 'crash');
    await site.mesh.run(10_000);
    const [ended, live] = site.replication('b').holder.list();
    expect([ended?.state, live?.state]).toEqual(['ended', 'live']);
    expect((await ended?.open())?.state).toEqual(journal);
    ended?.done('user');
    await site.mesh.run(1_000);
    expect(site.machine('b').copies.size).toBe(1);
  });

  it.each(['wiped', 'trimmed'])('both branches of a restored journal survive when it is then %s', async (fate) => {
    const site = await started(3);
    const publish = async (count: number): Promise<void> => {
      const expected = site.acknowledged.length + count;
      for (let n = 0; n < count; n++) site.publish('a');
      await until(site, () => site.acknowledged.length === expected, 9_000);
    };
    await site.mesh.run(1_000);
    site.kill('c');
    await publish(2);
    for (const id of ['a', 'b']) site.kill(id);
    await site.revive('a', 'restore');
    await site.revive('c', 'crash');
    await publish(8);
    if (fate === 'wiped') {
      site.kill('a');
      await site.revive('a', 'wipe');
    } else site.checkpoint('a');
    await heal(site);
    await site.mesh.run(3_000);
    const surviving = new Set([...site.ids.flatMap((id) => site.journalOf(id)), ...site.recovered]);
    expect(site.acknowledged.filter(({ id }) => !surviving.has(id))).toEqual([]);
  });

  it('a power cut ends no copy', async () => {
    const site = await started(3);
    for (const id of site.ids) site.kill(id);
    for (const id of site.ids) await site.revive(id, 'power cut');
    await heal(site);
    await site.mesh.run(1_000);
    expect([...site.recovered]).toEqual([]);
  });

  it('of four brokers, a third peer holds a copy only while one of the first two is down', async () => {
    const site = await started(4);
    await site.mesh.run(3_000);
    const holders = (): string[] => site.ids.filter((id) => site.heldBy(id, 'a').size > 0);
    expect(holders()).toEqual(['b', 'c']);
    site.kill('b');
    await until(site, () => holders().includes('d'), 5_000);
    await heal(site);
    await until(site, () => holders().join() === 'b,c', 5_000);
  });
});

it('one holder has the longest copy of a journal that is replaced between two beats', async () => {
  for (let phaseMs = 0; phaseMs < 500; phaseMs += 100) {
    const site = await started(3);
    site.isRecovering = false;
    await site.mesh.run(phaseMs);
    // Make b miss the last record of a's journal, so that c holds the longer copy. With equal copies, b would be chosen.
    site.mesh.silence('a', 'b');
    site.publish('a');
    await until(site, () => site.heldBy('c', 'a').size > site.heldBy('b', 'a').size, 1_000);
    site.kill('a');
    site.mesh.mend('a', 'b');
    await site.revive('a', 'wipe');
    const longest = new Set<string>();
    for (let ms = 0; ms < 2_000; ms += 10) {
      await site.mesh.run(10);
      for (const id of ['b', 'c'])
        for (const copy of site.replication(id).holder.list())
          if (copy.state === 'ended' && copy.isLongest) longest.add(id);
    }
    expect([...longest]).toEqual(['c']);
  }
});

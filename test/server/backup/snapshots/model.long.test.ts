import { expect, it } from 'vitest';
import { EncryptionKey } from '../../../../core/base/files/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { refsOf } from '../../../../server/backup/snapshots/manifest.ts';
import { contentsOf, type Model } from '../../../store/engine/engine-support.ts';
import { firstOf, sweep } from '../../../support/tier.ts';
import { DAY_MS, MemoryTarget, openSite } from './support.ts';

it.each(firstOf([...Array(sweep(2, 24)).keys()]))(
  'keeps every snapshot restorable through faults, seed %i',
  async (seed) => {
    const [random, target, sites] = [seededRandom(seed), new MemoryTarget(), [await openSite(), await openSite()]];
    if (seed % 2) target.key = new EncryptionKey(Buffer.alloc(32, seed), 'key');
    const [expected, damaged] = [new Map<number, Model>(), new Set<string>()];
    /** The last successful snapshot of each site. */
    const newest = new Map<object, number>();
    for (let step = 0; step < 30; step++) {
      const at = random.below(2);
      const site = sites[at]!;
      site.clock.setWallMs(site.clock.wallMs() + random.below(3) * DAY_MS);
      await site.write(`m,device=d${random.below(3)} v=${step} ${random.below(20)}`);
      if (random.below(5) === 0) await site.engine.deleteRange('db', 'm', [{ key: 'm,device=d0' }], 0n, 9n);
      if (random.below(5) === 0) await site.engine.compact();
      const before = (await target.load()).snapshots;
      const refs = before.flatMap(refsOf);
      if (refs.length > 0 && random.below(3) === 0) {
        const { hash } = refs[random.below(refs.length)]!;
        damaged.add(hash);
        target.damage(hash);
      }
      const kind = (['kill', 'full'] as const)[random.below(4)];
      target.fault = kind && { kind, after: random.below(10) };
      expected.set((before[0]?.number ?? 0) + 1, contentsOf(site.engine));
      const result = await site
        .backUp(target, { keep: 2, history: seed % 4 > 1 })
        .catch((error) => void expect(error.message).toBe('fault'));
      if (result) newest.set(site, result.manifest.number);
      for (const { hash } of result ? refsOf(result.manifest) : []) damaged.delete(hash);

      const repository = await target.load();
      const { snapshots, unreadable } = repository;
      expect(unreadable).toEqual([]);
      expect(snapshots.map(({ number }) => number)).toEqual(expect.arrayContaining([...newest.values()]));
      const hashes = new Map(snapshots.flatMap(refsOf).map((ref) => [ref.hash, ref]));
      for (const [hash, ref] of hashes) if (!damaged.has(hash)) expect(await repository.get(ref)).toBeDefined();
      if (!kind) expect(target.files.size).toBe(hashes.size + 2 * snapshots.length);
      const intact = snapshots.filter((one) => refsOf(one).every(({ hash }) => !damaged.has(hash)));
      if (intact.length === 0 || step % 2) continue;
      const { number } = intact[random.below(intact.length)]!;
      const restored = await target.restore(number);
      expect(contentsOf(restored.engine)).toEqual(expected.get(number));
      if (random.below(5) === 0) sites[at] = restored;
    }
  },
);

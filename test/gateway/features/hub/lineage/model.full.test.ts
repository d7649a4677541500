import { expect, it } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { HOUR_MS } from '../../../../../core/base/time/units.ts';
import type { TestNode } from '../../../../support/in-process/index.ts';
import { SEED } from '../../../../support/seed.ts';
import { IS_FULL } from '../../../../support/tier.ts';
import { Estate, type Row, reachesState, rowsOf } from './estate.ts';

/* Each reading has a value of its own, by which the model follows it through renames. */

interface Contents {
  installation: number;
  /** The values that this site's users have deleted. */
  deleted: number[];
  enrolment: number;
}

interface Shop extends Contents {
  name: string;
  node: TestNode;
  backups: (Contents & { file: string })[];
  /** What the hub must have, by value. */
  kept: Map<number, { row: Row; installation: number }>;
}

const SEEDS = IS_FULL ? [0, 1, 2, 3] : [0];

it.each(SEEDS.map((at) => 4 * SEED + at))(
  'keeps the history of three sites through repairs at either end, seed %i',
  async (seed) => {
    const [estate, random, trace] = [await Estate.start(), seededRandom(seed), [] as string[]];
    const pick = <T>(all: readonly T[]): T => all[random.below(all.length)]!;
    let count = 0;
    const shops: Shop[] = [];
    const invite = async (shop: Shop, ...args: string[]) => {
      await estate.invite(shop.node, shop.name, ...args);
      shop.enrolment = ++count;
    };

    async function check(shop: Shop) {
      await estate.untilOk(shop.name);
      const [atHub, atSite] = [await rowsOf(estate.hub, shop.name), await rowsOf(shop.node)];
      const stored = new Map(atHub.map((row) => [row[2], row]));
      expect(atHub, 'no reading is doubled').toEqual([...stored.values()]);
      expect(
        atSite.map((row) => stored.get(row[2])),
        'ok means equal',
      ).toEqual(atSite);
      expect(
        shop.deleted.flatMap((value) => stored.get(value) ?? []),
        'deletions arrive',
      ).toEqual([]);
      for (const value of shop.deleted) shop.kept.delete(value);
      expect(
        atHub.filter((row) => row[2] < 0),
        'a copy adds nothing',
      ).toEqual([]);
      for (const row of atSite) shop.kept.set(row[2], { row, installation: shop.installation });
      for (const [value, kept] of shop.kept) {
        // Accepts the hub's device name for readings from the site's current installation. A rename at the site also renames readings that
        // only the hub still has, because the site lost them by restoring an older backup.
        if (kept.installation === shop.installation) kept.row[0] = stored.get(value)?.[0] ?? kept.row[0];
        expect(stored.get(value), 'the past stays').toEqual(kept.row);
      }
    }

    async function use(shop: Shop) {
      const [{ node }, before] = [shop, await rowsOf(shop.node)];
      const devices = [...new Set(before.map(([device]) => device))];
      const [device, sensor] = [pick(devices.length > 0 ? devices : ['a']), pick(['a', 'b', 'c'])];
      const other = devices.find((each) => each !== device);
      const kind = pick(
        other ? ['publish', 'import', 'delete', 'delete value', 'rename', 'merge'] : ['publish', 'import'],
      );
      trace.push(`${shop.name}: ${kind} ${device} ${sensor} ${other} at ${count}`);
      const past = (name: string): Row => [name, estate.clock.wallMs() - 60_000 - random.below(6 * HOUR_MS), ++count];
      if (kind === 'publish') await estate.publish(node, sensor, ++count);
      if (kind === 'import') await estate.import(node, [sensor, device, 'logger'].map(past));
      if (kind === 'delete') await node.cli(`data delete --device ${pick([device, device, '*'])} --yes`);
      if (kind === 'delete value')
        await node.cli(`data delete --device * --metric energy --above ${pick(before)[2] - 1} --yes`);
      if (kind === 'rename') await node.cli(`device rename ${device} d${++count} --yes`);
      if (kind === 'merge') await node.cli(`device merge ${device} ${other} --interleave --yes`);
      const left = (await rowsOf(node)).map((row) => row[2]);
      if (kind.startsWith('delete'))
        shop.deleted = [...shop.deleted, ...before.map((row) => row[2]).filter((one) => !left.includes(one))];
    }

    async function backUp(shop: Shop) {
      const { installation, deleted, enrolment } = shop;
      shop.backups.push({ installation, deleted, enrolment, file: await estate.backUp(shop.node) });
    }

    async function restore(shop: Shop, machine: TestNode) {
      const { file, installation, deleted, enrolment } = pick(shop.backups);
      trace.push(file);
      await shop.node.interrupt();
      Object.assign(shop, { installation, deleted, node: await estate.restore(file, machine) });
      if (enrolment !== shop.enrolment) await invite(shop);
    }

    const backUpHub = async () => ({
      file: await estate.backUp(estate.hub),
      node: estate.hub,
      shops: shops.map(({ kept, enrolment }) => structuredClone({ kept, enrolment })),
    });

    async function restoreHub(machine: TestNode) {
      await estate.hub.interrupt();
      estate.hub = await estate.restore(hubBackup.file, machine, '--keep-sites');
      for (const [at, shop] of shops.entries()) {
        const { kept, enrolment } = hubBackup.shops[at]!;
        shop.kept = structuredClone(kept);
        if (machine !== hubBackup.node || enrolment !== shop.enrolment) await invite(shop);
      }
      for (const shop of shops) await check(shop);
      hubBackup = await backUpHub();
    }

    const repairs: Record<string, (shop: Shop) => Promise<unknown>> = {
      async wipe(shop) {
        await shop.node.destroy();
        Object.assign(shop, { node: await estate.install(), installation: ++count, deleted: [] });
        await invite(shop, '--history');
      },
      async clone(shop) {
        const copy = await estate.copy(shop.node);
        for (const node of pick([
          [copy, shop.node],
          [shop.node, copy],
        ]))
          await node.up();
        await estate.publish(copy, 'a', -1);
        await copy.cli('data delete --device * --metric energy --above=-2 --yes');
        await estate.publish(copy, 'a', -2);
        await reachesState(copy, 'copy');
        await copy.destroy();
      },
      async move(shop) {
        shop.node = await estate.copy(shop.node);
        await shop.node.up();
      },
      restore: (shop) => restore(shop, shop.node),
      restoreElsewhere: async (shop) => restore(shop, await estate.machine()),
      restoreHub: () => restoreHub(estate.hub),
      moveHub: async () => restoreHub(await estate.machine()),
      async wipeHub() {
        await estate.hub.destroy();
        estate.hub = await estate.install();
        for (const shop of shops) await invite(Object.assign(shop, { kept: new Map() }));
        for (const shop of shops) await check(shop);
        hubBackup = await backUpHub();
      },
    };

    for (const name of ['shop', 'barn', 'kiosk']) {
      const shop = {
        name,
        node: await estate.install(),
        installation: ++count,
        enrolment: 0,
        deleted: [],
        backups: [],
        kept: new Map(),
      };
      shops.push(shop);
      await invite(shop, '--history');
      for (let step = 0; step < 2; step++) await use(shop);
      await backUp(shop);
      await check(shop);
    }
    let hubBackup = await backUpHub();
    // Each seed runs every kind of repair once. Seeds that are not multiples of 4 add two wipes and six restores.
    const plan = [...Object.keys(repairs), ...(seed % 4 ? ['wipe', 'wipe', ...Array(6).fill('restore')] : [])];
    try {
      while (plan.length > 0) {
        const [shop, [repair]] = [pick([...shops, shops[0]!]), plan.splice(random.below(plan.length), 1)];
        if (random.below(2)) await estate.passHours(2).then(() => trace.push('two hours'));
        if (random.below(2)) await backUp(shop).then(() => trace.push(`backup ${shop.backups.at(-1)!.file}`));
        for (let step = 0; step < 3; step++) await use(shop);
        await check(shop);
        if (random.below(4) === 0) hubBackup = await backUpHub().finally(() => trace.push('hub backup'));
        trace.push(`${shop.name}: ${repair}`);
        await repairs[repair!]!(shop);
        for (let step = random.below(4); step > 0; step--) await use(shop);
        await check(shop);
      }
      for (const shop of shops) await check(shop);
    } catch (cause) {
      throw new Error(trace.join('\n'), { cause });
    }
  },
  900_000,
);

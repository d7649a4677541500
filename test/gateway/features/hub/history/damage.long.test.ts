import { expect, it, onTestFinished } from 'vitest';
import { HOUR_MS, systemClock } from '../../../../../core/base/time/index.ts';
import { storeTargetSchema } from '../../../../../core/clients/store-client/index.ts';
import { StoreRemote } from '../../../../../core/clients/store-client/remote.ts';
import { markOf } from '../../../../../core/history/index.ts';
import { Archive } from '../../../../../gateway/archive/archive.ts';
import { spoilFirstChunk } from '../../../../store/damage-support.ts';
import { filesOf, READINGS, writeSealedMonths, zeroSector } from '../../../../store/sealed-months.ts';
import { PASSWORD, startEmbedded, tempFolder, USERNAME } from '../../../../store/servers.ts';
import { pairOf, reading, START_MS } from './pair.ts';

const LOGIN = { username: USERNAME, password: PASSWORD };

async function start(prepare?: (dataDir: string) => Promise<unknown>) {
  const { path: dataDir, remove } = tempFolder();
  await prepare?.(dataDir);
  const { url, stop } = await startEmbedded({ dataDir });
  onTestFinished(() => stop().then(remove));
  return { driver: 'embedded', url, dataDir } as const;
}

it('finds every day to compare, despite unnoticed damage to the rollups', async () => {
  const { url, dataDir } = await start(writeSealedMonths);
  zeroSector(dataDir, '1h', 0.4);
  const archive = new Archive(storeTargetSchema.parse({ url, ...LOGIN }), { clock: systemClock });
  onTestFinished(() => archive.close());
  expect(await archive.count({ tags: { site: ['test'] } }, [0, Date.now()])).toBe(READINGS);
});

const readings = (salt = 0) =>
  Array.from({ length: 300 }, (_, n) => reading('a', START_MS + n * 1_000, { t: salt + ((n * n) % 101) }));

/** A site with `readings()`, and its hub. */
async function startPair() {
  const site = await start();
  const pair = await pairOf(site, await start());
  const post = (path: string) => new StoreRemote(site.url, '', LOGIN).ask('POST', `/store/${path}`);
  await pair.site.write(readings());
  pair.nowMs += HOUR_MS;
  return Object.assign(pair, {
    accept: () => post('damage/accept'),
    /** Writes readings to a file of their own, sends them to the hub, and damages that file. */
    async storeAndLose(salt = 0) {
      await post('check');
      await pair.site.write(readings(salt));
      await pair.round();
      await pair.expectAtHub(readings(salt));
      await post('check');
      spoilFirstChunk(filesOf(site.dataDir, 'autogen').at(-1) as string);
      expect(await post('check')).toMatchObject({ damaged: 1 });
    },
    async compareAll() {
      pair.reconciler().startOver();
      await pair.round();
    },
  });
}

it.each([true, false])(
  'keeps readings at the hub that the site deleted, stored again, and lost (compared before accepting: %s)',
  async (isCompared) => {
    const pair = await startPair();
    await pair.edit({ kind: 'delete', devices: ['a'] });
    await pair.storeAndLose();
    if (isCompared) await pair.round();
    await pair.accept();
    await pair.compareAll();
    await pair.expectAtHub(readings());
    await pair.edit({ kind: 'delete', devices: ['a'] });
    await pair.round();
    await pair.expectAtHub([]);
  },
);

it('keeps readings that a restore brought back, even if their loss is accepted before any comparison', async () => {
  const pair = await startPair();
  const edit = await pair.edit({ kind: 'delete', devices: ['a'] });
  await pair.site.write(readings().map((one) => markOf(one, edit, { readings: 0n, numbered: 0n, digest: 0n })));
  await pair.storeAndLose();
  await pair.accept();
  await pair.compareAll();
  await pair.expectAtHub(readings());
});

it.each([true, false])(
  'fills the hub but keeps its newer values until the site has those again (compared before accepting: %s)',
  async (isCompared) => {
    const pair = await startPair();
    await pair.storeAndLose(0.5);
    const late = reading('b', START_MS, { t: 1 });
    await pair.site.write([late]);
    if (isCompared) await pair.round();
    await pair.accept();
    await pair.compareAll();
    await pair.expectAtHub([...readings(0.5), late]);
    expect(pair.plan.differing).not.toEqual([]);
    for (const salt of [0.5, 0.25]) {
      await pair.site.write(readings(salt));
      await pair.round();
    }
    await pair.expectAtHub([...readings(0.25), late]);
    expect(pair.plan.differing).toEqual([]);
  },
);

import { expect, it, onTestFinished } from 'vitest';
import { storeTargetSchema } from '../../../../../core/store-client/index.ts';
import { HOUR_MS, systemClock } from '../../../../../core/time/index.ts';
import { Archive } from '../../../../../gateway/archive/archive.ts';
import { StoreRemote } from '../../../../../gateway/features/imports/store-remote.ts';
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

it('keeps readings at the hub that the site deleted, stored again, and then lost to damage', async () => {
  const site = await start();
  const pair = await pairOf(site, await start());
  const check = () => new StoreRemote(site.url, '', LOGIN).ask('POST', '/store/check');
  const points = Array.from({ length: 300 }, (_, n) => reading('a', START_MS + n * 1_000, { t: (n * n) % 101 }));
  await pair.site.write(points);
  pair.nowMs += HOUR_MS;
  await pair.edit({ kind: 'delete', devices: ['a'] });
  await check();
  await pair.site.write(points);
  await pair.round();
  await pair.expectAtHub(points);
  await check();
  spoilFirstChunk(filesOf(site.dataDir, 'autogen').at(-1) as string);
  expect(await check()).toMatchObject({ damaged: 1 });
  await pair.round();
  await pair.expectAtHub(points);
});

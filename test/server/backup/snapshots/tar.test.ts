import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { tarReader, tarWriter } from '../../../../server/backup/snapshots/tar.ts';
import { folderTarget } from '../../../../server/backup/snapshots/target.ts';
import { contentsOf } from '../../../store/engine/engine-support.ts';
import { MemoryTarget, openSite } from './support.ts';

const restore = (target, options = {}) => Object.assign(new MemoryTarget(), target).restore(undefined, options);

async function downloaded() {
  const [site, parts] = [await openSite(), []];
  for (const line of ['m v=1 1', 'm v=2 2']) {
    await site.write(line);
    await site.store.list();
  }
  const target = tarWriter('download', async (bytes) => void parts.push(bytes));
  await site.backUp(target);
  await target.close();
  const [bytes, file] = [Buffer.concat(parts), `${site.dataDir}.backup`];
  writeFileSync(file, bytes);
  return { file, bytes, parts, contents: contentsOf(site.engine) };
}

it('restores from the file, and from the folder that tar makes of it', async () => {
  const { file, contents } = await downloaded();
  const folder = join(file, '../unpacked');
  mkdirSync(folder);
  execFileSync('tar', ['-xf', file, '-C', folder]);
  for (const target of [await tarReader(file), folderTarget(folder)])
    expect(contentsOf((await restore(target)).engine)).toEqual(contents);
});

it('restores everything or refuses, wherever the file is cut or zeroed [full]', async () => {
  const { file, bytes, contents } = await downloaded();
  const outcomes = new Set();
  for (let at = 512; at < bytes.length; at += 512) {
    for (const damaged of [bytes.subarray(0, at + 7), Buffer.from(bytes).fill(0, at, at + 512)]) {
      writeFileSync(file, damaged);
      const { engine, code } = await tarReader(file)
        .then(restore)
        .catch((error) => error);
      if (engine) expect(contentsOf(engine)).toEqual(contents);
      outcomes.add(engine ? 'whole' : code);
    }
  }
  expect([...outcomes].sort()).toEqual(['BACKUP_DAMAGED', 'whole']);
});

it('loses only the readings behind a damaged header', async () => {
  const { file, bytes, parts } = await downloaded();
  writeFileSync(file, bytes.fill(0, parts[0].length, parts[0].length + 512));
  const { engine } = await restore(await tarReader(file), { allowDamaged: true });
  expect(engine.damage.losses()).toHaveLength(1);
  expect(contentsOf(engine)).toHaveLength(1);
});

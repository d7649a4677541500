import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { makePrivateDirectory, writeFileAtomic } from '../../../core/base/files/index.ts';
import { systemClock as clock } from '../../../core/base/time/index.ts';
import { DeadLetterStore } from '../../../gateway/pipeline/dead-letters/index.ts';

const PAGE = 100;

/** Gives a stopped gateway another gateway's OTA chunks and dead letters, which not every gateway has. Can be repeated. */
export async function handOverFiles(fromDir: string, toDir: string): Promise<void> {
  await copyChunks(join(fromDir, 'artifacts'), join(toDir, 'artifacts'));
  await moveLetters(join(fromDir, 'dead-letters'), join(toDir, 'dead-letters'));
}

/** Each chunk of an OTA release is a file that is named after its hash. */
async function copyChunks(from: string, to: string): Promise<void> {
  await makePrivateDirectory(to);
  for (const name of existsSync(from) ? await readdir(from) : [])
    if (/^[0-9a-f]{64}$/.test(name) && !existsSync(join(to, name)))
      await writeFileAtomic(join(to, name), await readFile(join(from, name)));
}

/** Moves dead letters page by page, subject to the target's usual size limit. A crash may duplicate one page. */
async function moveLetters(from: string, to: string): Promise<void> {
  const source = await DeadLetterStore.open({ directory: from, clock });
  const target = await DeadLetterStore.open({ directory: to, clock });
  try {
    for (let page = await source.list(0, PAGE); page[0]; page = await source.list(page[0].id, PAGE)) {
      await target.add(page);
      await source.remove(page.map(({ id }) => id));
    }
  } finally {
    await Promise.all([source.close(), target.close()]);
  }
}

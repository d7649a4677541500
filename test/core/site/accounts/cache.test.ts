import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { contentsOf } from '../../../../core/base/encryption/layout.ts';
import { writeMirrored } from '../../../../core/base/files/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { AccountCacheWriter, type CachedMessages, readAccountCache } from '../../../../core/site/accounts/index.ts';
import { newFolder } from '../../../broker/support/store.ts';

const FILES = ['accounts.json', 'accounts-1.json', 'accounts-2.json', 'accounts-3.json'];

/** Opens the cache as a process does at its start. A writer that is not stopped has crashed. */
function open(dataDir: string) {
  const saved = readAccountCache(dataDir);
  const messages: CachedMessages = typeof saved === 'string' ? new Map() : saved;
  const writer = new AccountCacheWriter(dataDir, messages, { clock: systemClock });
  if (typeof saved !== 'string') writer.repair();
  const set = (count: number, text: string): Promise<void> => {
    for (let at = 0; at < count; at++) {
      messages.set(`topic-${at}`, Buffer.from(text));
      writer.save(`topic-${at}`);
    }
    return writer.idle();
  };
  return { writer, set, expectSaved: () => expect(textsOf(readAccountCache(dataDir))).toBe(textsOf(messages)) };
}

const textsOf = (cache: CachedMessages | string): string => (typeof cache === 'string' ? cache : [...cache].join());

async function layered() {
  const dataDir = await newFolder();
  const cache = open(dataDir);
  for (const count of [1_000, 600, 40, 1]) await cache.set(count, `of ${count}`);
  return { ...cache, dataDir, at: (name: string) => join(dataDir, name) };
}

it('saves a change without rewriting the others, also after a crash, and merges full layers', async () => {
  const { dataDir, at } = await layered();
  const inodes = () => FILES.map((name) => statSync(at(name)).ino);
  const before = inodes();
  const { set, expectSaved } = open(dataDir);
  await set(2, '');
  expect(inodes().slice(0, 3)).toEqual(before.slice(0, 3));
  for (const [round, count] of [33, 1, 513, 2, 8_193, 3].entries()) {
    expectSaved();
    await set(count, `round ${round}`);
  }
  expectSaved();
  expect(contentsOf(dataDir).files).toHaveLength(2 * FILES.length);
});

it('rewrites no file at a stop', async () => {
  const { at, writer, expectSaved } = await layered();
  const inodes = () => FILES.map((name) => statSync(at(name)).ino);
  const before = inodes();
  await writer.stop();
  expectSaved();
  expect(inodes()).toEqual(before);
});

it('raises a cache of version 1 at the start, with the changes in its layers', async () => {
  const { dataDir, at, expectSaved } = await layered();
  for (const name of FILES)
    await writeMirrored(at(name), readFileSync(at(name), 'utf8').replace('"version":2', '"version":1'));
  expectSaved();
  await open(dataDir).writer.idle();
  expectSaved();
  expect(JSON.parse(readFileSync(at('accounts.json'), 'utf8')).version).toBe(2);
});

it('ignores the layers above a base without an id', async () => {
  const { dataDir, at } = await layered();
  await writeMirrored(at('accounts.json'), JSON.stringify({ version: 1, messages: { 'topic-0': btoa('newer') } }));
  expect(textsOf(readAccountCache(dataDir))).toBe('topic-0,newer');
});

it.each(FILES)('survives damage to %s, and reports it if the mirror is lost too', async (name) => {
  const { dataDir, at, expectSaved } = await layered();
  const text = readFileSync(at(name), 'utf8');
  writeFileSync(at(name), text.slice(0, -20));
  expectSaved();
  rmSync(at(`${name}.mirror`));
  for (const damaged of [text.slice(0, -20), text.replace('"id":"', '"id":"0'), text.replace('"id"', '"ie"')]) {
    writeFileSync(at(name), damaged);
    expect(readAccountCache(dataDir)).toBe('damaged');
  }
  rmSync(at(name));
  expect(readAccountCache(dataDir)).toBe('damaged');
  const again = open(dataDir);
  await again.set(100, 'from a broker');
  again.expectSaved();
});

it('keeps the changes of a failed write for the next one', async () => {
  const { at, set, expectSaved, writer } = await layered();
  onTestFinished(() => writer.stop());
  rmSync(at('accounts-2.json'));
  mkdirSync(at('accounts-2.json'));
  await set(50, 'refused');
  rmSync(at('accounts-2.json'), { recursive: true });
  await set(1, 'next');
  expectSaved();
});

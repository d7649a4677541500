import { expect, it } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { DocRef, type SharedState } from '../../../../gateway/cluster/crdt/index.ts';
import { SharedObjects } from '../../../../gateway/features/state/objects.ts';
import { replicaNamed } from '../../cluster/crdt/replicas.ts';

it('limits each prefix and the site, and takes writes again after a deletion', () => {
  const state = replicaNamed('a');
  const shared = { state, doc: (collection: string, key: string) => new DocRef(state, collection, key) };
  const objects = new SharedObjects(shared as SharedState, 'home', systemClock);
  const value = 'x'.repeat(64_900);
  const write = (prefix: string, at: number) =>
    objects.change(`${prefix}${at}`, { op: 'map.set', key: 'k', value }, prefix);
  for (const prefix of ['a/', 'b/', 'c/', 'd/']) {
    for (let at = 0; at < 128; at++) write(prefix, at);
    expect(() => write(prefix, 128)).toThrow(`The shared state under ${prefix} would exceed 8 MiB.`);
  }
  expect(() => write('e/', 0)).toThrow("The site's shared state would exceed 32 MiB.");
  expect(objects.read('e/0').map).toBeUndefined();
  write('a/', 0);
  objects.change('a/0', { op: 'clear' }, 'a/');
  write('e/', 0);
  expect(objects.read('e/0').map).toHaveLength(1);
});

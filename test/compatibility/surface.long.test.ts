import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, it } from 'vitest';
import { ROOT } from '../support/mesh.ts';
import { fixturePath, releases } from './releases.ts';
import { isRemoved } from './removed.ts';
import { breaks, type Surface, surfaceOf } from './surface.ts';

/** Each release kept the surface of the one before, so only the newest is pinned. */
const release = releases().at(-1) as string;

describe(`the documented surface of ${release}`, () => {
  const released: Surface = JSON.parse(readFileSync(fixturePath(release, 'surface.json'), 'utf8'));
  let current: Surface;

  beforeAll(async () => {
    current = await surfaceOf(ROOT);
  }, 180_000);

  it.each(Object.entries(released))('keeps its %s', (section, lines) => {
    expect(lines).not.toEqual([]);
    expect(breaks(lines, current[section] ?? []).filter((line) => !isRemoved(line))).toEqual([]);
    expect(current[section]?.filter(isRemoved)).toEqual([]);
  });
});

it('counts removals and new requirements as breaks, but not additions', () => {
  const released = ['lattice up', 'lattice up --json', 'shim object', 'shim requires dataDir'];
  const changed = ['lattice up', 'shim object', 'shim requires tls', 'shim.tls object', 'shim.tls requires file'];
  expect(breaks(released, changed)).toEqual(['lattice up --json', 'shim requires tls']);
});

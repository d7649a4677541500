import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { firstIdentityOf, placeOf } from '../../../../../gateway/features/uplink/identity/place.ts';

it('gives a restored folder another place, and a backup of 0.4.0 a gap since its last comparison', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-place-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const identityAt = (comparedMs: number) => firstIdentityOf(folder, 'second', { id: 'first', comparedMs } as never);
  const { place } = await placeOf(folder, 'salt');
  expect(await placeOf(folder, 'salt')).toMatchObject({ place });
  expect(await identityAt(100)).toEqual({ installation: 'first', gaps: [] });
  writeFileSync(join(folder, 'restored'), '500');
  expect(await placeOf(folder, 'salt')).not.toMatchObject({ place });
  expect([(await identityAt(100)).gaps, (await identityAt(900)).gaps]).toEqual([[[100, 500]], []]);
  expect(await firstIdentityOf(folder, 'second', undefined)).toEqual({ installation: 'second', gaps: [] });
});

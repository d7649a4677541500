import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { acknowledgeStoreGap, readStoreGap, reportStoreGap } from '../../../../core/site/local-mesh/index.ts';

it('keeps a reported loss only as far as later suspects could hide it', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'store-gap-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const report = (shortfall: number, open: number, cleared = 0, isComplete = true): Promise<number> =>
    reportStoreGap(dir, { shortfall, open, cleared, isComplete });
  await acknowledgeStoreGap(dir, 2);
  expect(await report(50, 3, 0, false)).toBe(50);
  expect(await report(0, 200)).toBe(0);
  expect(await report(10, 3)).toBe(10);
  expect([await report(0, 203), await report(0, 203)]).toEqual([10, 10]);
  expect(await report(10, 3, 200)).toBe(10);
  // The store is repaired.
  expect(await report(0, 3, 200)).toBe(0);
  expect(readStoreGap(dir)).toEqual({ acknowledged: 2 });
});

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { acknowledgeDamage, damageProblems, recordDamage } from '../../../../core/base/files/index.ts';

const DAMAGE = { code: 'JOURNAL_DAMAGED', file: 'journal/1.log', lost: '3 messages are lost' } as const;
let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'lattice-damage-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

it('reports each loss once, from the disk, until it is acknowledged', async () => {
  await Promise.all([DAMAGE, DAMAGE, { ...DAMAGE, file: 'checkpoint' }].map((one) => recordDamage(folder, one)));
  expect(JSON.parse(readFileSync(join(folder, 'damage.json'), 'utf8')).notices).toHaveLength(2);
  expect(damageProblems(folder)).toEqual([
    {
      code: DAMAGE.code,
      reason: expect.stringMatching(/^journal.1.log was damaged. 3 messages are lost. .* gap ack damage$/),
      subject: { file: DAMAGE.file, lost: DAMAGE.lost },
    },
    {
      code: DAMAGE.code,
      reason: expect.stringMatching(/^checkpoint/),
      subject: { file: 'checkpoint', lost: DAMAGE.lost },
    },
  ]);
  acknowledgeDamage(folder);
  expect(damageProblems(folder)).toEqual([]);
});

it('still reports a loss whose notice is damaged', () => {
  writeFileSync(join(folder, 'damage.json'), '{"notices":[{"co');
  expect(damageProblems(folder)).toMatchObject([{ code: 'DATA_DAMAGED' }]);
});

it('reports a loss that it cannot save, and saves it later', async () => {
  const later = join(folder, 'later');
  await recordDamage(later, DAMAGE);
  mkdirSync(later);
  expect(damageProblems(later)).toHaveLength(1);
  await expect.poll(() => readFileSync(join(later, 'damage.json'), 'utf8')).toContain(DAMAGE.lost);
});

import { expect, it } from 'vitest';
import { checkNotDeleted } from '../../../core/imports/edited.ts';

const deletes = { devices: ['bed-*'], fromMs: 1_000, toMs: 2_000 };
const deletions = [{ id: '1', summary: 'delete bed-*', state: 'waiting' as const, waitingFor: ['store-2'], deletes }];
const OTHER = 'reading,device=cellar,site=home t=1 1000000000';

it.each([
  'reading,device=bed-1,site=home t=1 1000000000',
  'reading,site=home,device=bed-1 t=1,note_text="a 5" 1999999999',
])('refuses to import %s', (line) => {
  expect(() => checkNotDeleted(`${OTHER}\n${line}\n${OTHER}`, deletions)).toThrow(/bed-1.*store-2/);
});

it.each([
  OTHER,
  'reading,device=bed-1,site=home t=1 999999999',
  'reading,device=bed-1,site=home t=1 2000000000',
  'weather,device=bed-1 t=1 1000000000',
  'reading,device=cellar,hub_device=bed-1 t=1 1000000000',
])('imports %s', (line) => {
  expect(() => checkNotDeleted(line, deletions)).not.toThrow();
});

import { expect, it } from 'vitest';
import { encryptSecret } from '../../core/auth/index.ts';
import { migratedEntries } from '../../migrations/kv.ts';

const key = 'lattice/sso/v1/settings';
const encrypted = (value: unknown): string => encryptSecret('sso', value, { siteKey: 'the-site-key' });

it('deletes what `sso remove` of 0.4.0 left, and nothing else', () => {
  expect(migratedEntries([{ key, value: encrypted(null) }])).toEqual([]);
  for (const value of [encrypted({ provider: {}, groups: [] }), encrypted(false), '', 'damaged'])
    expect(migratedEntries([{ key, value }])).toEqual([{ key, value }]);
});

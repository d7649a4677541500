import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { mainStoreSchema, parsePostgresUrl, storeTargetSchema } from '../../../../core/clients/store-client/index.ts';
import { createStore } from '../../../../gateway/outputs/index.ts';
import { CREATE_TABLE } from '../../../../gateway/outputs/postgres/table.ts';
import { chooseStore } from '../../../../server/engines/store-choice.ts';

test.each([
  ['postgres://db', { host: 'db' }],
  ['postgresql://a%20b:p%2F+@[::1]:5433/x', { host: '::1', port: '5433', user: 'a b', password: 'p/+', database: 'x' }],
  ['postgres:///x?host=/run/postgresql&user=u', { host: '/run/postgresql', user: 'u', database: 'x' }],
  ['postgres://db?sslmode=verify-full&password=a+b', { host: 'db', sslmode: 'verify-full', password: 'a+b' }],
])('%s is read as libpq reads it, and implies the driver', (url, parts) => {
  expect(parsePostgresUrl(url)).toEqual(parts);
  expect(storeTargetSchema.parse({ url }).driver).toBe('postgres');
});

test.each([
  [{ url: 'postgres://u:hunter/2@db/x' }, 'percent-encode'],
  [{ url: 'postgres://u:12/hunter@db/x' }, 'percent-encode'],
  [{ url: 'postgres://u:12?hunter@db/x' }, 'percent-encode'],
  [{ url: 'postgres://u:12#hunter@db/x' }, 'percent-encode'],
  [{ url: 'postgres://u:hunter%@db/x' }, 'percent-encode'],
  [{ url: 'postgres://db/x?password=a&hunter=2' }, 'only the parameters'],
  [{ url: 'postgres://u:hunter@db/x?sslmode=required' }, 'sslmode'],
  [{ url: 'postgres:///x?password=hunter' }, 'needs a host'],
  [{ url: 'http://u:hunter@db', driver: 'postgres' }, 'postgres://'],
  [{ url: 'postgres://u:hunter@db', driver: 'influx' }, 'http or https'],
])('%j is refused without its password', (target, reason) => {
  const messages = storeTargetSchema.safeParse(target).error?.issues.map(({ message }) => message);
  expect(messages).toEqual([expect.stringContaining(reason)]);
  expect(messages?.[0]).not.toContain('hunter');
});

test.each(['postgres://u:hunter@db:5433/lattice', 'postgres://db:5433?password=hunter&sslmode=require'])(
  'the name of %s has no secret',
  (url) => {
    const { name } = createStore(storeTargetSchema.parse({ url }), { clock: systemClock });
    expect(name).toBe('postgres postgres://db:5433/lattice');
  },
);

test('PostgreSQL is refused as the main store, with the reason', async () => {
  const url = 'postgres://u:hunter@db/x';
  expect(mainStoreSchema.safeParse({ url }).error?.message).toContain('gateway.copies');
  await expect(chooseStore({ store: url }, undefined, {})).rejects.toThrow('cannot be the main store');
});

test('the manual has the table that gateways create', () => {
  expect(readFileSync(new URL('../../../../docs/postgresql.md', import.meta.url), 'utf8')).toContain(CREATE_TABLE);
});

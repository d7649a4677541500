import { describe, expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { repairSide, storeTargetSchema } from '../../../gateway/outputs/index.ts';
import { type Engine, influx2, influx3, pointOf, storeOn, V2_SETTINGS } from './mock-engines.ts';

describe('InfluxDB 2', () => {
  it('rejects only the point beyond retention, with its reason', async () => {
    const stored = new Set<string>();
    const store = await storeOn(influx2(stored), V2_SETTINGS);
    expect(await store.write([pointOf(1), pointOf(2, 5n), pointOf(3)])).toEqual({
      rejected: [
        {
          index: 1,
          reason: 'failure writing points to database: partial write: points beyond retention policy dropped=1',
        },
      ],
    });
    expect([...stored]).toEqual(['m v=1 2000', 'm v=3 2000']);
  });

  const { org: _, ...withoutOrg } = V2_SETTINGS;
  it.each([
    [withoutOrg, 'STORE_MISCONFIGURED', 'Please provide either orgID or org'],
    [{ ...V2_SETTINGS, org: 'work' }, 'STORE_MISCONFIGURED', 'organization name "work" not found'],
    [{ ...V2_SETTINGS, bucket: 'other' }, 'STORE_MISCONFIGURED', 'bucket "other" not found'],
    [{ ...V2_SETTINGS, path: '/api/v2' }, 'STORE_MISCONFIGURED', 'path not found'],
    [{ ...V2_SETTINGS, token: 'wrong' }, 'STORE_AUTH', 'unauthorized access'],
  ])('rejects no point with the settings %j', async (settings, code, cause) => {
    const store = await storeOn(influx2(new Set()), settings);
    await expect(store.write([pointOf(1)])).rejects.toMatchObject({ code, message: expect.stringContaining(cause) });
  });

  it('neither probes, creates nor repairs a bucket', async () => {
    const engine = vi.fn(influx2(new Set()));
    const store = await storeOn(engine, V2_SETTINGS);
    await store.ensureDatabase();
    expect(await store.probe()).toBe('unknown');
    expect(engine).not.toHaveBeenCalled();
    const config = storeTargetSchema.parse({ ...V2_SETTINGS, url: 'http://127.0.0.1' });
    expect(repairSide(config, { clock: new VirtualClock() })).toBeUndefined();
  });
});

describe.each(['database', 'bucket'])('InfluxDB 3 with a %s', (key) => {
  it('splits a request that is too large, and rejects only the bad points', async () => {
    const stored = new Set<string>();
    const store = await storeOn(influx3(stored), { driver: 'influx', [key]: 'sensors' });
    const good = Array.from({ length: 30 }, (_, n) => pointOf(n));
    expect((await store.write([pointOf('text'), ...good, pointOf('x'.repeat(200))])).rejected).toEqual([
      { index: 0, reason: expect.stringContaining("invalid column type for column 'v'") },
      { index: 31, reason: 'max request size (100 bytes) exceeded' },
    ]);
    expect(stored.size).toBe(30);
  });

  it('takes a bad name for a configuration error', async () => {
    const store = await storeOn(influx3(new Set()), { driver: 'influx', [key]: 'a.b' });
    await expect(store.write([pointOf(1)])).rejects.toMatchObject({ code: 'STORE_MISCONFIGURED' });
  });
});

describe.each([
  { driver: 'influx', database: 'sensors' },
  { driver: 'influx', bucket: 'sensors' },
  { driver: 'line-protocol', database: 'sensors' },
])('InfluxDB 3 at its limit of columns, with %j', (settings) => {
  const wide = { ...pointOf(0), fields: Object.fromEntries(Array.from({ length: 498 }, (_, n) => [`f${n}`, 0])) };
  // The first cannot be encoded, so that line numbers and indexes differ.
  const points = Array.from({ length: 200 }, (_, n) =>
    n % 40 === 7 ? { ...pointOf(n), fields: { v: n, extra: 1 } } : pointOf(n || Number.NaN),
  );

  async function write(wrap: (engine: Engine) => Engine = (engine) => engine) {
    const stored = new Set<string>();
    const engine = vi.fn(wrap(influx3(stored, 1e6)));
    const store = await storeOn(engine, settings as unknown as Record<string, string>);
    await store.write([wide, pointOf(0)]);
    stored.clear();
    engine.mockClear();
    const { rejected } = await store.write(points);
    expect(rejected.slice(1)).toEqual(
      [7, 47, 87, 127, 167].map((index) => ({ index, reason: expect.stringContaining('limit of 500 columns') })),
    );
    expect([...stored]).toEqual(points.flatMap((_, n) => (n === 0 || n % 40 === 7 ? [] : `m v=${n} 2000`)));
    return engine.mock.calls.map(([{ url }]) => url).filter(({ pathname }) => pathname.includes('write'));
  }

  it('stores the valid readings and names the others in one more request', async () => {
    const [, partial, ...more] = await write();
    expect([partial?.pathname, partial?.searchParams.get('db'), more]).toEqual(['/api/v3/write_lp', 'sensors', []]);
  });

  it('bisects where the v3 API is missing, and asks for it once', async () => {
    const isV3 = ({ pathname }: URL): boolean => pathname.startsWith('/api/v3/');
    const urls = await write((engine) => (request) => (isV3(request.url) ? { status: 404 } : engine(request)));
    expect(urls.filter(isV3)).toHaveLength(1);
  });

  it.each([
    ['a line that was not sent', 'invalid column type', 9_999],
    ['its limit of databases', 'Adding a new database would exceed limit of 5 databases', 1],
  ])('makes no dead letter of %s', async (_, error_message, line_number) => {
    const body = { error: 'partial write of line protocol occurred', data: [{ error_message, line_number }] };
    await write(
      (engine) => (request) => (request.url.pathname.includes('v3') ? { status: 422, body } : engine(request)),
    );
  });
});

it.each([
  [{ token: 't' }, 'token:t'],
  [{ username: 'u', token: 't' }, 'u:t'],
  [{ username: 'u', password: 'p' }, 'u:p'],
  [{}, 'root:root'],
])('logs in to the 1.x API with %j as %s', async (settings, account) => {
  const engine = vi.fn<Engine>(() => ({ status: 204 }));
  await (await storeOn(engine, { driver: 'influx', ...settings })).write([pointOf(1)]);
  expect(engine.mock.calls[0]?.[0].headers.authorization).toBe(`Basic ${btoa(account)}`);
});

it.each([
  [{ driver: 'victoriametrics', bucket: 'b' }, 'bucket'],
  [{ driver: 'influx', org: 'o' }, 'org'],
])('does not ignore a key in %j', (settings, key) => {
  const { error } = storeTargetSchema.safeParse({ url: 'http://127.0.0.1', ...settings });
  expect(error?.issues.map(({ path }) => path)).toEqual([[key]]);
});

import { describe, expect, it } from 'vitest';
import { type Engine, pointOf, type Reply, storeOn, V2_SETTINGS } from './mock-engines.ts';

const page = (status: number, title: string): Reply => ({
  status,
  body: `<html>\n<head><title>${title}</title></head></html>`,
});

describe.each([
  ...['embedded', 'influx', 'victoriametrics', 'line-protocol'].map((driver) => ({ driver })),
  V2_SETTINGS,
])('%j', (settings) => {
  it.each<[Reply, string]>([
    [page(200, 'Please log in'), 'Please log in'],
    [{ status: 302, headers: { location: '/login' } }, 'no reason given'],
    [page(400, 'Plain HTTP sent to an HTTPS port'), 'Plain HTTP sent to an HTTPS port'],
    [{ ...page(400, 'partial write'), headers: { 'x-influxdb-version': '1.8.10' } }, 'partial write'],
    [{ status: 400, body: 'Bad\r\nRequest\n' }, 'Bad Request'],
    [{ status: 400, body: { error: 'bad JSON at line 1 column 2' } }, 'bad JSON at line 1 column 2'],
    [{ status: 400, body: { code: 'invalid', message: 'access denied' } }, 'access denied'],
    [{ status: 404, body: '404 page not found' }, '404 page not found'],
    [page(413, 'Too Large'), 'Too Large'],
    [{ status: 413, body: { message: 'Request size limit exceeded' } }, 'Request size limit exceeded'],
    [{ status: 422, body: { code: 422, message: 'Unprocessable Entity' } }, 'Unprocessable Entity'],
    [
      {
        status: 422,
        body: { error: 'partial write', data: [{ error_message: 'Adding a new database would exceed limit of 5' }] },
      },
      'partial write: Adding a new database would exceed limit of 5',
    ],
  ])('neither stores nor rejects points on %j', async (reply, reason) => {
    const store = await storeOn(() => reply, settings);
    await expect(store.write([pointOf(1), pointOf(2)])).rejects.toMatchObject({
      code: 'STORE_MISCONFIGURED',
      message: `The store's URL answered a write with HTTP ${reply.status}: ${reason}.`,
    });
  });

  it("splits a request to fit a proxy's size limit", async () => {
    const stored: string[] = [];
    const proxy: Engine = ({ lines }) => {
      if (lines.length > 2) return page(413, 'Too Large');
      stored.push(...lines);
      return { status: 204 };
    };
    const store = await storeOn(proxy, settings);
    expect(await store.write([1, 2, 3, 4, 5].map((v) => pointOf(v)))).toEqual({ rejected: [] });
    expect(stored).toHaveLength(5);
  });

  it.each([429, 503])('passes on the reason and Retry-After of a %i', async (status) => {
    const store = await storeOn(
      () => ({ status, headers: { 'retry-after': '30' }, body: { message: 'over quota' } }),
      settings,
    );
    await expect(store.write([pointOf(1)])).rejects.toMatchObject({
      code: 'STORE_UNREACHABLE',
      message: `The store returned HTTP ${status}: over quota. Retrying after 30 s.`,
      retryAfterMs: 30_000,
    });
  });
});

it.each([
  [
    'QuestDB',
    { code: 'invalid', message: 'failed to parse line protocol:\ninvalid column name', line: 1 },
    'invalid column name',
  ],
  ['GreptimeDB', { error: 'Invalid request to region 1, reason: column v expect type Float64' }, 'expect type Float64'],
])('takes the error of %s for a rejection', async (_, body, reason) => {
  const store = await storeOn(() => ({ status: 400, body }), { driver: 'line-protocol' });
  expect(await store.write([pointOf(1)])).toEqual({
    rejected: [{ index: 0, reason: expect.stringContaining(reason) }],
  });
});

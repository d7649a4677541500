import { describe, expect, it } from 'vitest';
import { parseQuery } from '../../../../core/protocol/fleet-query/parser.ts';

const none = { by: [], where: [], top: undefined };
const tenMinutes = { lastMs: 600_000 };

describe('parseQuery', () => {
  it.each([
    [
      'p95(temperature) by site last 10m',
      {
        ...none,
        ...tenMinutes,
        by: ['site'],
        source: { kind: 'numbers', metric: 'temperature', aggregate: { kind: 'quantile', part: 0.95 } },
      },
    ],
    [
      'quantile ( co2 , 0.999 ) last 24h',
      {
        ...none,
        lastMs: 86_400_000,
        source: { kind: 'numbers', metric: 'co2', aggregate: { kind: 'quantile', part: 0.999 } },
      },
    ],
    [
      'mean(*) last 30s by metric, site',
      {
        ...none,
        by: ['metric', 'site'],
        lastMs: 30_000,
        source: { kind: 'numbers', metric: undefined, aggregate: { kind: 'mean' } },
      },
    ],
    [
      'distinct(device) where site = north and gateway != north/gateway-1',
      {
        ...none,
        ...tenMinutes,
        source: { kind: 'distinct' },
        where: [
          { group: 'site', isEqual: true, value: 'north' },
          { group: 'gateway', isEqual: false, value: 'north/gateway-1' },
        ],
      },
    ],
    [
      'top 5 changes(temperature)',
      { ...none, ...tenMinutes, top: 5, source: { kind: 'changes', metric: 'temperature' } },
    ],
    ['last(battery)', { ...none, lastMs: undefined, source: { kind: 'last', metric: 'battery' } }],
    ['count(readings)', { ...none, ...tenMinutes, source: { kind: 'readings' } }],
    ['total(deadletters)', { ...none, lastMs: undefined, source: { kind: 'total', name: 'deadletters' } }],
    // Site and device names may look like durations or numbers.
    [
      'last(battery) where site = 10m and device = 42',
      {
        ...none,
        lastMs: undefined,
        source: { kind: 'last', metric: 'battery' },
        where: [
          { group: 'site', isEqual: true, value: '10m' },
          { group: 'device', isEqual: true, value: '42' },
        ],
      },
    ],
    [
      'last(battery) where device = 3d-printer',
      {
        ...none,
        lastMs: undefined,
        source: { kind: 'last', metric: 'battery' },
        where: [{ group: 'device', isEqual: true, value: '3d-printer' }],
      },
    ],
  ])('reads %s', (text, query) => {
    expect(parseQuery(text)).toEqual(query);
  });

  it.each([
    ['', 'At character 1 the query ends; expected: a function'],
    ['mean temperature', 'At character 6 there is "temperature"; expected: "(".'],
    ['mean(temperature', 'At character 17 the query ends; expected: ")".'],
    ['mode(temperature)', 'At character 1 there is "mode"; expected: a function'],
    ['mean(temperature) by room', 'At character 22 there is "room"; expected: "site" or "gateway" or "metric".'],
    ['mean(temperature) by device', 'for single devices use last() or changes()'],
    ['mean(x) last 3x', 'At character 14 there is "3x"; expected: a duration of at most a day'],
    ['mean(x) last 2d', 'At character 14 there is "2d"; expected: a duration of at most a day'],
    ['mean(x) by site by site', 'At character 17 there is "by"; expected: "where" or "last" or the end.'],
    ['mean(x) where site', 'At character 19 the query ends; expected: "=" or "!=".'],
    ['mean(x) where site =', 'At character 21 the query ends; expected: the name of a site.'],
    ['mean(x) & 3', 'At character 9: unexpected "&".'],
    ['quantile(x, 95)', 'At character 13 there is "95"; expected: a quantile from 0 to 1'],
    ['changes(x) last 7m', 'At character 17 there is "7m"; expected: one of 1m, 5m, 10m, 30m, 60m.'],
    ['top 50 changes(x)', 'changes() tracks only the 20 largest changes.'],
    ['last(x) last 5m', 'last() takes no time range'],
    ['x'.repeat(2_000), 'longer than 1000 characters'],
  ])('explains the error in "%s"', (text, message) => {
    expect(() => parseQuery(text)).toThrow(
      expect.objectContaining({ code: 'QUERY_INVALID', message: expect.stringContaining(message) }),
    );
  });
});

import { describe, expect, it } from 'vitest';
import { storesTable } from '../../../cli/views/stores-table.ts';

const store = { name: 'influx http://i', isUp: true, behind: 2, rejected: 1, missed: 0 };

describe('the table of stores', () => {
  it("sums the gateways' reports of a store, and shows how it handles duplicate points", () => {
    const text = storesTable([
      { stores: [store, { ...store, name: 'vm', rewrites: 'keeps-both' }] },
      { stores: [{ ...store, isUp: false, behind: 3, rewrites: 'overwrites' }] },
      {},
    ]);
    const rows = text?.split('\n').map((line) => line.split(/\s{2,}/));
    expect(rows?.slice(1)).toEqual([
      ['influx http://i', 'up for 1 of 2', '5', '2', '0', 'overwritten'],
      ['vm', 'up', '2', '1', '0', 'COUNTED TWICE'],
    ]);
  });

  it('shows the replay window, omitted texts and what to change', () => {
    const replay = { records: 5, recordsMax: 5, resent: 2 };
    const vm = { ...store, name: 'vm', replay, textsOmitted: 3, rewrites: 'keeps-both' as const, warnings: ['Blind.'] };
    const lines = storesTable([{ stores: [vm] }, { stores: [vm] }])?.split('\n');
    expect(lines?.slice(2)).toEqual([
      'vm:',
      expect.stringMatching(/10 records in the replay window \(limit 10\).* 4 resent/),
      expect.stringContaining('replication.replayRecordsMax'),
      expect.stringContaining('6 text values omitted'),
      expect.stringContaining('-dedup.minScrapeInterval=1ms'),
      '  Blind.',
    ]);
  });

  it('names why a store is down once, with the next step', () => {
    const down = { ...store, isUp: false, fault: { code: 'STORE_MISCONFIGURED', reason: 'Unsupported path.' } };
    expect(
      storesTable([{ stores: [down] }, { stores: [down] }])
        ?.split('\n')
        .slice(2),
    ).toEqual([
      expect.stringMatching(
        /^influx http:\/\/i is down \(STORE_MISCONFIGURED\): Unsupported path\. Check the output's url/,
      ),
    ]);
  });

  it.each([
    ['ENCRYPTION_KEY_WRONG', /key file; see docs\/encryption\.md\.$/],
    ['OF_A_LATER_RELEASE', /: Refused\.$/],
  ])('ends the line of %s with the page of the manual, if it knows one', (code, end) => {
    expect(storesTable([{ stores: [{ ...store, isUp: false, fault: { code, reason: 'Refused.' } }] }])).toMatch(end);
  });

  it('is omitted when gateways report no stores', () => {
    expect(storesTable([{}])).toBeUndefined();
  });
});

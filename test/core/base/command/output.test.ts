import { describe, expect, it } from 'vitest';
import { sequenceLines } from '../../../../cli/views/status-lines.ts';
import { count, table } from '../../../../core/base/command/output.ts';
import { ERROR_CODES, type ErrorCode, exitCodeOf, LatticeError } from '../../../../core/base/errors/index.ts';
import { accountSchema, type ReadingAccount, sumAccounts } from '../../../../core/protocol/index.ts';
import { isClosed } from '../../../../core/protocol/verdict.ts';

function account(fields: Partial<ReadingAccount>): ReadingAccount {
  return { ...sumAccounts([]), ...fields };
}

const EXIT_CODES = [
  ['USAGE', 2],
  ['CONFIG_INVALID', 2],
  ['CONFIG_UNREADABLE', 2],
  ['SCENARIO_INVALID', 2],
  ['CERTIFICATE_INVALID', 2],
  ['ENCRYPTION_KEY_MISSING', 4],
  ['ENCRYPTION_KEY_WRONG', 4],
  ['UNREACHABLE', 3],
  ['VERSION_MISMATCH', 3],
  ['STORE_UNREACHABLE', 3],
  ['GRAFANA_UNREACHABLE', 3],
  ['GRAFANA_AUTH', 3],
  ['GRAFANA_NO_STORE', 3],
  ['STORE_MISCONFIGURED', 3],
  ['REFUSED_FOR_SAFETY', 4],
  ['DATA_LOCKED', 4],
  ['ACCOUNT_EXISTS', 4],
  ['ALERT_RULE_EXISTS', 4],
  ['ALERT_CONTACT_CONFLICT', 4],
  ['ALERT_RULE_INVALID', 2],
  ['AUTOMATION_INVALID', 2],
  ['AUTOMATION_CONFLICT', 4],
  ['SWITCH_UNKNOWN', 2],
  ['FORMAT_UNSUPPORTED', 4],
  ['RUNTIME_UNAVAILABLE', 3],
  ['COORDINATION_UNAVAILABLE', 3],
  ['COORDINATION_TIMEOUT', 3],
  ['AUTH_FAILED', 3],
  ['LOCK_TIMEOUT', 4],
  ['DEVICE_METHOD_UNKNOWN', 2],
  ['DEVICE_ARGUMENTS_INVALID', 2],
  ['DEVICE_UNKNOWN', 3],
  ['DEVICE_OFFLINE', 3],
  ['DEVICE_CALL_LATE', 3],
  ['LOCK_LOST', 5],
  ['FILE_INVALID', 2],
  ['TOKEN_INVALID', 3],
  ['TOKEN_EXPIRED', 3],
  ['TOKEN_USED', 3],
  ['NODE_UNREACHABLE', 3],
  ['NODE_REMOVED', 4],
  ['FLASH_UNFINISHED', 5],
] as const;
const NAMED = new Set<string>(EXIT_CODES.map(([code]) => code));

describe('delivery accounting', () => {
  it('is summed over gateways, term by term', () => {
    const keys = Object.keys(accountSchema.shape);
    const first = Object.fromEntries(keys.map((key, index) => [key, index + 1])) as ReadingAccount;
    const second = Object.fromEntries(keys.map((key) => [key, 100])) as ReadingAccount;
    expect(sumAccounts([first, second])).toEqual(Object.fromEntries(keys.map((key, index) => [key, index + 101])));
    expect(Object.values(sumAccounts([]))).toEqual(keys.map(() => 0));
  });

  it('has a line only when sequence numbers reveal a loss', () => {
    expect(sequenceLines(account({ sent: 1_234, stored: 1_200, buffered: 34 }))).toEqual([]);
    expect(sequenceLines(account({ dropped: 2, lost: 3, missing: 4_000 }))).toEqual([
      'Devices  by sequence number: 4 000 missing, 2 dropped, 3 lost',
    ]);
  });

  it('balances when nothing is missing', () => {
    expect(isClosed(account({ sent: 3, stored: 3 }))).toBe(true);
    expect(isClosed(account({ sent: 3, stored: 2, missing: 1 }))).toBe(false);
  });
});

describe('tables and numbers', () => {
  it('are aligned, without spaces at the end', () => {
    const rows = [
      ['broker-1', 'up'],
      ['b', ''],
    ];
    expect(table(['NAME', 'STATE'], rows)).toBe('NAME      STATE\nbroker-1  up\nb');
  });

  it('are grouped by three', () => {
    expect([0, 999, 1_000, 1_234_567.4].map(count)).toEqual(['0', '999', '1 000', '1 234 567']);
  });
});

describe('exitCodeOf', () => {
  it.each(EXIT_CODES)('of %s is %i', (code, exitCode) => {
    expect(exitCodeOf(new LatticeError(code, 'x'))).toBe(exitCode);
  });

  it('is 1 for every other error', () => {
    const others = Object.keys(ERROR_CODES).filter((code) => !NAMED.has(code)) as ErrorCode[];
    for (const code of others) {
      expect(exitCodeOf(new LatticeError(code, 'x'))).toBe(1);
    }
    expect(exitCodeOf(new Error('x'))).toBe(1);
  });
});

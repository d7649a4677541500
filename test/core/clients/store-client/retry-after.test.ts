import { expect, it } from 'vitest';
import { retryAfterMsOf } from '../../../../core/clients/store-client/retry-after.ts';

const NOW_MS = Date.UTC(2001, 0, 1, 12);

it.each([
  ['30', undefined, 30_000],
  ['86400', undefined, 900_000],
  ['Mon, 01 Jan 2001 12:01:00 GMT', undefined, 60_000],
  ['Mon, 01 Jan 2001 09:00:10 GMT', 'Mon, 01 Jan 2001 09:00:00 GMT', 10_000],
  ['Mon, 01 Jan 2001 11:00:00 GMT', undefined, undefined],
  ...['0', '-5', '1.5', 'soon', '', undefined].map((text) => [text, undefined, undefined] as const),
] as const)('Retry-After %s with Date %s is %s ms', (text, date, waitMs) => {
  expect(retryAfterMsOf({ 'retry-after': text, date }, NOW_MS)).toBe(waitMs);
});

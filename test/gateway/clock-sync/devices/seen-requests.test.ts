import { expect, it } from 'vitest';
import { SeenRequests } from '../../../../gateway/clock-sync/devices/seen-requests.ts';

it('the replay cache keeps recent requests, and evicts the oldest at its limit', () => {
  const seen = new SeenRequests();
  expect(seen.admit('pi', '0')).toBe(true);
  expect(seen.admit('pi', '0')).toBe(false);
  expect(seen.admit('pi2', '0')).toBe(true);
  for (let id = 1; id < 8_191; id++) seen.admit('pi', String(id));
  expect(seen.admit('pi', '1')).toBe(false);
  seen.admit('pi', 'one more');
  expect(seen.admit('pi', '0')).toBe(true);
});

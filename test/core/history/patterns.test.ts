import { expect, it } from 'vitest';
import { matchesPattern } from '../../../core/history/index.ts';

it.each([
  ['pi-*', 'pi-1', true],
  ['pi-*', 'api-1', false],
  ['pi.1', 'pi-1', false],
  ['pi', 'pi', true],
  ['*', 'pi', true],
  ['a*b**c', 'abxbc', true],
  ['ab*ba', 'aba', false],
  ['*b*a*', 'ab', false],
  [`${'*a'.repeat(30)}*b`, 'a'.repeat(64), false],
])('matches %s against %s', (pattern, device, isMatch) => {
  expect(matchesPattern(pattern, device)).toBe(isMatch);
});

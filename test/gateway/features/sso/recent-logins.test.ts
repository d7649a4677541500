import { expect, it } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { groupsText } from '../../../../core/operations/sso.text.ts';
import { RecentLogins } from '../../../../gateway/features/sso/recent-logins.ts';

it('keeps the last 20 people and one error, without control characters', () => {
  const logins = new RecentLogins(systemClock);
  for (let step = 0; step < 60; step++) {
    const name = String(Math.floor(step / 2));
    logins.note({ issuer: '', subject: name, name, groups: Array(205).fill('a\nb') }, 'Refused');
    logins.noteError(new Error(`error\u001b${step}`));
  }
  const list = logins.list();
  const names = Array.from({ length: 20 }, (_, index) => String(29 - index));
  expect(list.map(({ name, result }) => name ?? result)).toEqual([...names, 'error 59']);
  expect(groupsText(list[0]!)).toMatch(/, a b and 5 more$/);
});

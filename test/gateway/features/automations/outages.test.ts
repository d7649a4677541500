import { expect, it } from 'vitest';
import { Outages } from '../../../../gateway/features/automations/outages.ts';

const door = (lastSeenMs: number) =>
  ({ site: 'home', device: 'door', availability: 'online', meta: undefined, metrics: {}, lastSeenMs }) as const;
const doubted = (lastSeenMs: number) => ({ ...door(lastSeenMs), availability: undefined });

it('doubts a device from the loss of a broker until it is heard, or the broker is back', () => {
  const outages = new Outages();
  for (const atMs of [100, 200]) outages.noteBroker('b2', false, atMs);
  expect([outages.apply(door(50)), outages.apply(door(150))]).toEqual([doubted(100), door(150)]);
  outages.noteBroker('b2', true, 300);
  expect(outages.apply(door(50))).toEqual(door(50));
});

it('doubts a device from the first refusal that may have hit it, however many follow', () => {
  const outages = new Outages();
  for (const atMs of [1_000, 2_000]) outages.noteRefusal(atMs);
  expect([0, 1_500, 2_500].map((ms) => outages.apply(door(ms)))).toEqual([doubted(1_000), doubted(1_500), door(2_500)]);
  for (let minute = 1; minute < 300; minute++) outages.noteRefusal(minute * 60_000);
  expect(outages.apply(door(0))).toEqual(doubted(1_000));
});

it('does not doubt for ever after the clock was set back', () => {
  const outages = new Outages();
  outages.merge([[9e9, 9e9 + 1]], 1_000);
  expect([0, 1_500].map((ms) => outages.apply(door(ms)))).toEqual([doubted(999), door(1_500)]);
});

import { expect, it } from 'vitest';
import { CHECK_MS, type Sighting, type Told, Tracker } from '../../../../gateway/features/problems/tracker.ts';

const problem = (text: string, more?: Partial<Sighting>): Sighting => ({
  id: `CODE/${text}`,
  text,
  part: 'g1',
  headline: text,
  ...more,
});
const METER = problem('meter');

function site() {
  const told = new Map<string, Told>();
  const messages: string[] = [];
  let [tracker, nowMs] = [new Tracker(), 0];
  const pass = (minutes: number, seen: Sighting[] = [], unheard: string[] = []): void => {
    for (const endMs = nowMs + minutes * 60_000; nowMs < endMs; nowMs += CHECK_MS) {
      const { begun, ended, writes } = tracker.step({ seen, told, unheard, nowMs });
      for (const [id, record] of writes) record ? told.set(id, record) : told.delete(id);
      if (ended.length > 0) messages.push(`-${ended.map(({ text }) => text)}`);
      if (begun.length > 0) messages.push(`+${begun.map(({ text }) => text)}`);
    }
  };
  const restart = (): void => {
    tracker = new Tracker();
  };
  return { told, messages, pass, restart };
}

it('reports no blip and no reboot', () => {
  const { pass, messages } = site();
  for (let round = 0; round < 365; round++) {
    pass(1.5, [METER]);
    pass(10);
    pass(4, [problem('down')], ['g2']);
    pass(10);
  }
  expect(messages).toEqual([]);
});

it('reports a problem once while its text and gateway change, and then forgets it', () => {
  const { pass, restart, messages, told } = site();
  for (let hours = 1; hours < 9; hours++) {
    pass(
      3,
      [hours, hours + 0.1].map((late) => problem(`late by ${late} h`, { id: 'CODE/late', part: `g${late}` })).reverse(),
    );
    restart();
  }
  pass(3, [problem('another cause', { id: 'CODE/late' })]);
  pass(49 * 60);
  expect([messages, told.size]).toEqual([['+late by 1 h', '-late by 1 h'], 0]);
});

it('reports an open problem again when it has worsened, at most once a day', () => {
  const { pass, restart, messages } = site();
  const stage = (worsenedMs: number) => [problem(`stage ${worsenedMs}`, { id: 'CODE/fleet', worsenedMs })];
  pass(3, stage(1));
  pass(60, stage(2));
  expect(messages).toEqual(['+stage 1']);
  pass(24 * 60, stage(3));
  restart();
  pass(49 * 60, stage(3));
  // A partial fix is no news.
  pass(49 * 60, stage(2));
  pass(3);
  expect(messages).toEqual(['+stage 1', '+stage 3', '-stage 3']);
});

it('distinguishes devices whose names differ in a number', () => {
  const { pass, messages } = site();
  const slow = (room: number, minutes: number) =>
    problem(`Room ${room} is ${minutes} min slow`, { id: `CODE/${room}` });
  pass(3, [slow(1, 6)]);
  pass(3, [slow(2, 9), slow(1, 7)]);
  pass(3, [slow(2, 8)]);
  expect(messages).toEqual(['+Room 1 is 6 min slow', '+Room 2 is 9 min slow', '-Room 1 is 6 min slow']);
});

it.each([
  [1, 1],
  [10, 2],
  [720, 3],
])('stops repeating a problem that comes and goes every %d minutes', (minutes, reports) => {
  const { pass, messages } = site();
  for (let round = 0; round < 8; round++) {
    pass(minutes, [METER]);
    pass(minutes);
  }
  expect(messages.at(-1)).toBe('+meter');
  pass(27 * 60);
  expect(messages).toEqual(Array(reports).fill(['+meter', '-meter']).flat());
});

it('does not end the problem of a node that is down', () => {
  const { pass, messages } = site();
  pass(3, [METER]);
  pass(60, [], ['g1']);
  expect(messages).toEqual(['+meter']);
});

it('leaves a problem and its end to the rule that reports them', () => {
  const { pass, messages } = site();
  for (const cover of ['pending', 'told', undefined] as const) pass(10, [{ ...METER, cover }]);
  pass(10);
  expect(messages).toEqual([]);
});

it('sends one message and keeps few records for a thousand problems', () => {
  const { pass, messages, told } = site();
  pass(1, [METER]);
  pass(10, [METER, ...Array.from({ length: 999 }, (_, at) => problem(`m${at}`))]);
  expect([messages, told.size]).toEqual([[expect.stringContaining('980 more like this')], 21]);
});

import { expect, it } from 'vitest';
import { timeOf } from '../../../../dashboards/console/model/mesh-model.ts';
import type { Overview } from '../../../../dashboards/console/model/types.ts';
import { MECHANISMS } from '../../../../dashboards/console/web/pages/overview/mechanism-text.ts';
import { clockStatus, memberStatus } from '../../../support/clocks.ts';

const gateway = (id: string, status = {}, state = 'up') => ({ id, state, status });

function lines(name: keyof typeof MECHANISMS, overview: object): string[] {
  const { summary, rows } = MECHANISMS[name]({ replicas: [], ...overview } as unknown as Overview);
  return [summary, ...rows.map(([id, text, , detail]) => [id, text, detail].filter(Boolean).join(' '))];
}

it('names the leader of the latest term, and ignores the last status of a gateway that is down', () => {
  const leads = (id: string, term: number, state?: string) =>
    gateway(id, { agreement: { driver: 'raft', role: 'leader', leader: id, term } }, state);
  expect(lines('election', { gateways: [leads('a', 2), leads('b', 3), leads('c', 4, 'down')] })).toEqual([
    'Leader b, term 3',
    'a leader still in term 2',
    'b leader',
    'c no response',
  ]);
});

it('marks a gateway that is cut off, whichever role it still claims', () => {
  const gateways = Object.entries({ a: 'leader', b: 'follower' }).map(([id, role]) =>
    gateway(id, { agreement: { driver: 'raft', role, leader: 'a', term: 2 } }),
  );
  const cutOff = (id: string) => lines('election', { gateways, replicas: [{ id, state: 'cut off' }] });
  expect(cutOff('b')).toEqual(['Leader a, term 2', 'a leader', 'b cut off cannot reach a majority']);
  expect(cutOff('a')).toEqual(['Leader a (cut off), term 2', 'a cut off cannot reach a majority', 'b follower']);
});

it('shows only the offsets that the last round measured', () => {
  const gateways = ['a', 'b', 'c'].map((id) => gateway(id));
  const members = [
    { ...memberStatus('b'), verdict: 'apart', behindMs: -50 },
    { ...memberStatus('c'), verdict: 'silent', behindMs: 7 },
  ];
  const shown = (more: object): string[] => {
    const own = { a: { members, round: 9, behindMs: 0, ...more }, c: { aheadOfWallMs: -10_000 } };
    const clocks = gateways.map(({ id }) => ({ id, time: clockStatus({ master: 'a', aheadOfWallMs: 0, ...own[id] }) }));
    return lines('berkeley', { gateways, time: timeOf(clocks) });
  };
  const clocks = [
    { name: 'a', offsetMs: 0, isOutlier: false },
    { name: 'b', offsetMs: 50, isOutlier: true },
  ];
  const rows = ['a +0 µs', 'b +50 ms, outlier', 'c not measured system clock +10 s'];
  expect(shown({ lastAverage: { round: 8, averageMs: 1, clocks } })).toEqual([
    'Round 8 by a: average +1.00 ms, 1 outlier',
    ...rows,
  ]);
  expect(shown({})).toEqual(['Round 9 by a: no average reported', ...rows]);
});

import { expect, it } from 'vitest';
import { decodePoll } from '../../../../core/inputs/polling/index.ts';
import { valuesOf } from '../../../../core/protocol/index.ts';
import { StateMessages } from '../../../../gateway/features/polling/states.ts';

const NOW_MS = 1.8e12;
const decoded = (messages: (string | Uint8Array)[]): object[] =>
  messages.flatMap((each) => decodePoll(Buffer.from(each), NOW_MS)).map(valuesOf);

it('makes a field unavailable once, when it has left the map, and all of them after a failure', () => {
  const messages = new StateMessages([{ name: 'energy', unit: 'kvarh' }], () => ['energy (kvarh)', 'old']);
  const poll = { values: { energy: 7 }, errors: [] };
  expect(decoded(messages.ofPoll(poll, NOW_MS))).toEqual([{ old: null }, { 'energy (kvarh)': 7 }]);
  expect(decoded(messages.ofPoll(poll, NOW_MS))).toEqual([{ 'energy (kvarh)': 7 }]);
  expect(decodePoll(Buffer.from(messages.ofFailure().join()), NOW_MS)).toMatchObject([{ timing: 'unheard' }]);
  expect(decoded(messages.ofFailure())).toEqual([{ 'energy (kvarh)': null }]);
});

it("makes a poll's issues field issues, in a description that release 0.3.0 accepts", () => {
  const messages = new StateMessages([{ name: 'current' }, { name: 'power', unit: 'kW' }], () => []);
  const poll = { values: { current: null, power: 2 }, errors: [], issues: { current: 'holds 0xFFFF' } };
  const message = messages.ofPoll(poll, NOW_MS).join();
  expect(decoded([message])).toEqual([{ current: null, power: 2_000 }]);
  expect(decodePoll(Buffer.from(message), NOW_MS)[0]?.issues).toEqual([{ field: 'current', reason: 'holds 0xFFFF' }]);
  expect(Object.keys(JSON.parse(message).$declare)).toEqual(['units', 'roles']);
});

import { expect, it } from 'vitest';
import { decodePoll } from '../../../core/polling/index.ts';
import { valuesOf } from '../../../core/protocol/index.ts';
import { StateMessages } from '../../../gateway/polling/states.ts';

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

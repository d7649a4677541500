import { expect, it } from 'vitest';
import { receivedSilence, sentSilence } from '../../core/hub/records.ts';
import { ABOUT, TestHub } from '../gateway/features/hub/directory-fixture.ts';

const DIFFERS = 'The site and its hub have different readings in 2 hours.';
const ALERT = { rule: 'warm', device: 'room', sinceMs: 0, value: 9, isSilenced: false, severity: 'critical' };

it('finds the facts in the sentences that a site of 0.5.0 left at its hub', () => {
  const hub = new TestHub();
  const text = 'room is 9 °C (when the alert fired)';
  hub.report('old', { about: { ...ABOUT, problems: ['a is down.', DIFFERS] }, 'alert/a': { ...ALERT, text } });
  hub.report('new', { about: { ...ABOUT, problems: [DIFFERS], differences: [] } });
  hub.restart();
  expect(['old', 'new'].map((site) => hub.directory.differencesOf(site))).toEqual([[DIFFERS], []]);
  expect(hub.describe('old').site.headline).toBe(text);
});

it('sends and reads a silence as 0.7.0 does', () => {
  const plain = { fromMs: 0, toMs: 1, rule: 'warm', device: 'fridge-*', location: 'store 07', where: ['kind=cold'] };
  const sent = { ...plain, device: 'fridge-*,@store%2007,=kind%3Dcold' };
  expect([sentSilence(plain), receivedSilence(sent)]).toEqual([sent, plain]);
  // A hub of 0.6.0 stored it without the other fields, so it must not cover every fridge.
  const { location: _, where: __, ...stripped } = sent;
  expect(receivedSilence(stripped)).toEqual(stripped);
});

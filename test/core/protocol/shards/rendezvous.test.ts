import { describe, expect, it } from 'vitest';
import { Placement } from '../../../../core/clients/store-client/index.ts';
import { fnv1a, rendezvousOrder, rendezvousPick } from '../../../../core/protocol/index.ts';

const MEMBERS = ['a', 'b', 'c'];
const KEYS = Array.from({ length: 24 }, (_, at) => `key-${at}`);

describe('rendezvous hashing gives the placements of version 0.1.0', () => {
  it.each([
    [
      'without weights',
      undefined,
      'bca cba cba abc bac acb cba bac cba acb acb acb bca bac acb cab bac abc bac cba bac cba bac abc',
    ],
    [
      'with weights',
      new Map([
        ['a', 3],
        ['c', 0.5],
      ]),
      'bac bca cab abc bac abc abc abc abc abc acb abc bac bac acb acb bac abc bac bac abc abc bac abc',
    ],
  ])('%s', (_name, weights, expected) => {
    expect(KEYS.map((key) => rendezvousOrder(key, MEMBERS, weights).join('')).join(' ')).toBe(expected);
  });

  it('for a store group', () => {
    const placement = new Placement({ members: MEMBERS.map((name) => ({ name, url: '' })), copies: 2 });
    expect(placement.parts.flatMap((part) => placement.ownersOf(part)).join('')).toBe(
      '02201220122112122120212112012101011001020220202112200120121201010202012010121220022121011002121212200221120210010120200220011221',
    );
  });

  it('for shared subscriptions', () => {
    expect(KEYS.map((key) => rendezvousPick(key, MEMBERS)).join('')).toBe('bbacbaabacbabaabcbabccca');
    expect(rendezvousPick('key', [])).toBeUndefined();
  });

  it('for names whose hashes collide', () => {
    expect(fnv1a('costarring')).toBe(fnv1a('liquid'));
    expect(rendezvousPick('key', ['costarring', 'liquid'])).toBe('liquid');
    expect(rendezvousPick('key', ['liquid', 'costarring'])).toBe('liquid');
  });
});

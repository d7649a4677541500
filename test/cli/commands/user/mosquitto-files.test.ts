import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { combine, parseAclFile, parsePasswordFile } from '../../../../cli/commands/user/mosquitto-files.ts';
import { grantsSchema, mergeGrants, verifyPassword } from '../../../../core/auth/index.ts';
import { cases } from '../../../support/tier.ts';

/** Hash of `pässword`, made by the reference `argon2` program with Mosquitto 2.1's parameters. */
const ARGON2 = `$argon2id$v=19$m=47104,t=1,p=1$${'c3Nz'.repeat(21)}cw$jwnABj2isRagO4hHVYC2EbMLrGLt2606gI3rp+0+LKDHRTak+VAiGYdMyANhJUDp17onWnQjLUNVHNRGJP0g9g`;

it('verifies an Argon2id hash from a file with a BOM, comments and CRLF', async () => {
  const hash = parsePasswordFile(`\ufeff# users\r\n\r\nann : ${ARGON2}\r\n`, 'passwd').get('ann') as string;
  expect([await verifyPassword('pässword', hash), await verifyPassword('password', hash)]).toEqual([true, false]);
});

it.each([
  ['ann:hunter2', 'line 1: the password is not hashed'],
  ['hunter2', 'line 1: expected USERNAME:HASH'],
  ['ann:$2y$hunter2', 'line 1: not a supported'],
  [`ann:${ARGON2.replace('47104', '99999999')}`, 'line 1: not a supported'],
  [`ann:${ARGON2}\nann:${ARGON2}`, 'line 2: the user ann appears twice'],
  [`$anonymous:${ARGON2}`, 'no leading $'],
  ['# empty', 'has no users'],
])('rejects password file %# without quoting the password', (text, reason) => {
  expect(() => parsePasswordFile(text, 'passwd')).toThrow(reason);
  expect(() => parsePasswordFile(text, 'passwd')).not.toThrow('hunter2');
});

const HASHED =
  'hab:$7$101$DCRSKubzZuS1py4c$PXaEZGr+nXzie7LPlc9rK8sm1ybAatw1wC+Mh3yQ4MpS+lvyj+vt0kYSuxTXwAx45tB76Im1YLcZ/S9kBLaRLQ==';

it.each([`${HASHED}\nnewbie:plain-pw\n`, `newbie:plain-pw\n${HASHED}\n`])(
  'does not advise hashing the hashes of mixed file %#',
  async (text) => {
    expect(() => parsePasswordFile(text, 'passwd')).toThrow('`mosquitto_passwd passwd newbie`');
    expect(() => parsePasswordFile(text, 'passwd')).not.toThrow(/-U|plain-pw/);
    expect(await verifyPassword('pw-hab', parsePasswordFile(HASHED, 'passwd').get('hab') as string)).toBe(true);
  },
);

it.each(['topic', 'user', 'topic raed a', 'topic read a/#/b', 'pattern a+', 'allow a'])(
  'rejects the ACL line %j',
  (line) => {
    expect(() => parseAclFile(`# rules\n${line}`, 'acl')).toThrow('acl, line 2: ');
  },
);

it('reports a pattern deny that is stricter than in Mosquitto', () => {
  const patterns = mergeGrants({ subscribe: ['#'], deny: ['a/#'] });
  expect(combine(mergeGrants({ subscribe: ['a/b'] }), patterns)).toMatchObject({
    grants: { deny: ['a/#'] },
    stricter: ['a/#'],
  });
});

it('parses any ACL text into valid grants or a coded error', async () => {
  const word = fc.constantFrom(
    '\ntopic ',
    '\npattern ',
    '\nuser ',
    'read ',
    'deny ',
    'a',
    '/',
    '#',
    '+',
    '%u',
    '$',
    '\t',
    '温',
  );
  const property = fc.property(fc.array(word), (words) => {
    try {
      const { anonymous, patterns, users } = parseAclFile(`topic ${words.join('')}`, 'acl');
      grantsSchema.parse(mergeGrants(anonymous, patterns, ...users.values()));
    } catch (error) {
      expect(error).toMatchObject({ code: 'CONFIG_INVALID' });
    }
  });
  await fc.assert(property, { seed: 1, numRuns: cases(1_000) });
});

it.each(['\u00a0', ' \u00a0', '\u3000', '\u200b', ' \u200b'])('refuses a deny that is followed by %j', (space) => {
  expect(() => parseAclFile(`user ann\ntopic deny${space}home/lock`, 'acl')).toThrow('acl, line 2: a no-break');
});

it('keeps the spaces and quotes of a topic, and warns of the quotes', () => {
  const { anonymous, warnings } = parseAclFile('topic deny \t cold\u00a0room\ntopic deny "safe"', 'acl');
  expect(anonymous.deny).toEqual(['cold\u00a0room', '"safe"']);
  expect(warnings).toEqual(['acl, line 2: the quotes count as part of the topic.']);
});

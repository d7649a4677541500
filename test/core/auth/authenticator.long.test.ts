import { createHook } from 'node:async_hooks';
import { beforeAll, describe, expect, it } from 'vitest';
import {
  Authenticator,
  hashPassword,
  issuedPassword,
  type LoginResult,
  loginPassword,
} from '../../../core/auth/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';

const SITE_KEY = 'a site key of some length';
const OPERATOR = { outcome: 'known', identity: { username: 'operator', role: 'operator' } };
const WRONG = { outcome: 'wrong' };

let passwordHash: string;
beforeAll(async () => {
  passwordHash = await hashPassword('right');
});

function setUp() {
  const clock = new VirtualClock();
  const accounts = [{ username: 'operator', passwordHash, role: 'operator' as const }];
  const authenticator = new Authenticator({ accounts, siteKey: SITE_KEY, clock });
  const login = (username: string, password: string, address = '10.0.0.1'): Promise<LoginResult> =>
    authenticator.login({ address, username, password });
  return { clock, login };
}

function outcomesOf(results: readonly LoginResult[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { outcome } of results) counts[outcome] = (counts[outcome] ?? 0) + 1;
  return counts;
}

describe('authentication', () => {
  it('authenticates people by their password alone', async () => {
    const { login } = setUp();
    expect(await login('operator', 'wrong')).toEqual(WRONG);
    expect(await login('operator', 'right')).toEqual(OPERATOR);
    expect(await login('operator', 'right')).toEqual(OPERATOR);
    expect(await login('operator', 'wrong')).toEqual(WRONG);
  });

  it('authenticates machines by the password derived from key, role and name', async () => {
    const { login } = setUp();
    const password = loginPassword(SITE_KEY, 'device', 'd1');
    const known = (role: string) => ({ outcome: 'known', identity: { username: 'd1', role } });
    expect(await login('d1', password)).toEqual(known('device'));
    expect(await login('d2', password)).toEqual(WRONG);
    expect(await login('d1', loginPassword('another key', 'device', 'd1'))).toEqual(WRONG);
    expect(await login('d1', loginPassword(SITE_KEY, 'gateway', 'd1'))).toEqual(known('gateway'));
  });

  it('authenticates devices by issued passwords, until an issue is revoked with all earlier ones', async () => {
    const authenticator = new Authenticator({ accounts: [], siteKey: SITE_KEY, clock: new VirtualClock() });
    const outcome = async (username: string, password: string) =>
      (await authenticator.login({ address: '10.0.0.1', username, password })).outcome;
    const [old, young] = [issuedPassword(SITE_KEY, 'd1', 100), issuedPassword(SITE_KEY, 'd1', 200)];
    const plain = loginPassword(SITE_KEY, 'device', 'd1');
    for (const password of [old, young, plain]) expect(await outcome('d1', password)).toBe('known');
    // A password is invalid for another device, or with a changed issue number.
    expect(await outcome('d2', old)).toBe('wrong');
    expect(await outcome('d1', old.replace('100.', '300.'))).toBe('wrong');
    authenticator.directory.setLockOut('d1', 200);
    expect(await Promise.all([old, plain, young].map((it) => outcome('d1', it)))).toEqual(['wrong', 'wrong', 'known']);
    // Login must fail if the string from which a password is derived is used as the user name.
    expect(await outcome('issue/100/d1', old.replace('100.', ''))).toBe('wrong');
  });

  it("does not let a machine take a person's name", async () => {
    const { login } = setUp();
    expect(await login('operator', loginPassword(SITE_KEY, 'device', 'operator'))).toEqual(WRONG);
  });
});

describe('login rate limits', () => {
  it.each(['operator', 'nobody'])('allows at most ten guesses at "%s" in 30 s', async (name) => {
    const { clock, login } = setUp();
    for (let guess = 0; guess < 10; guess++) expect(await login(name, `guess ${guess}`)).toEqual(WRONG);
    clock.advance(1_500);
    // Even the right password is throttled, or an eleventh guess could still be tested.
    expect(await login(name, 'right')).toEqual({ outcome: 'throttled', retryAfterS: 29 });
    expect(await login('operator', 'right', '10.0.0.2')).toEqual(OPERATOR);
    expect(await login('d1', loginPassword(SITE_KEY, 'device', 'd1'))).toMatchObject({ outcome: 'known' });
    clock.advance(28_500);
    expect(await login(name, 'right')).toEqual(name === 'operator' ? OPERATOR : WRONG);
  });

  it('counts an outdated password once, however often a client retries it', async () => {
    const { login } = setUp();
    for (let retry = 0; retry < 200; retry++) expect(await login('operator', 'outdated')).toEqual(WRONG);
    expect(await login('operator', 'right')).toEqual(OPERATOR);
  });

  it('does not let many concurrent attempts through', async () => {
    const { login } = setUp();
    const wave = async (name: string) =>
      outcomesOf(await Promise.all(Array.from({ length: 30 }, (_, at) => login('operator', `${name} ${at}`))));
    expect(await wave('first')).toEqual({ wrong: 8, throttled: 22 });
    // Two of the ten attempts are left, and attempts count before they are verified.
    expect(await wave('second')).toEqual({ wrong: 2, throttled: 28 });
  });

  it('limits concurrent hashing, wherever the attempts come from', async () => {
    const { login } = setUp();
    const guesses = Array.from({ length: 40 }, (_, at) => login(`name ${at}`, 'guess', `10.0.1.${at}`));
    // Machine logins bypass the hashing queue.
    expect(await login('d1', loginPassword(SITE_KEY, 'device', 'd1'))).toMatchObject({ outcome: 'known' });
    expect(outcomesOf(await Promise.all(guesses))).toEqual({ wrong: 17, throttled: 23 });
    expect(await login('name 39', 'guess', '10.0.1.39')).toEqual(WRONG);
  });

  it('counts concurrent logins with one correct password as one, and then not at all', async () => {
    const { login } = setUp();
    const page = () => Promise.all(Array.from({ length: 30 }, () => login('operator', 'right')));
    expect(outcomesOf(await page())).toEqual({ known: 30 });
    for (let guess = 0; guess < 9; guess++) await login('operator', `guess ${guess}`);
    expect(outcomesOf(await page())).toEqual({ known: 30 });
  });

  it.each(['operator', 'nobody'])(
    'runs scrypt once for a wrong password of %s, so timing reveals no names',
    async (name) => {
      const { login } = setUp();
      const started: string[] = [];
      const hook = createHook({ init: (_, type) => void started.push(type) }).enable();
      expect(await login(name, 'guess').finally(() => hook.disable())).toEqual(WRONG);
      expect(started.filter((type) => type === 'SCRYPTREQUEST')).toHaveLength(1);
    },
  );
});

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import { AccountDirectory } from '../../core/auth/index.ts';
import { decodeToken, encodeToken, TokenStore } from '../../server/tokens.ts';
import { cases } from '../support/tier.ts';

const TOKEN = {
  node: 'node-1',
  at: ['192.0.2.1:7443', '[2001:db8::1]:7443'],
  ca: 'fingerprint',
  key: 'pin',
  secret: 'secret',
};
const TEXT = encodeToken(TOKEN);

describe('join tokens', () => {
  it('survive line wrapping', () => {
    expect(decodeToken(` ${TEXT.slice(0, 80)}\r\n${TEXT.slice(80)}\n`)).toEqual(TOKEN);
  });

  it('are refused when truncated or mistyped', async () => {
    const refused = fc.property(fc.nat(TEXT.length - 1), fc.constantFrom(...'aZ0-.=é'), (at, typed) => {
      fc.pre(TEXT[at] !== typed);
      for (const text of [TEXT.slice(0, at), TEXT.slice(0, at) + typed + TEXT.slice(at + 1)]) {
        expect(() => decodeToken(text)).toThrow('incomplete or mistyped');
      }
    });
    await fc.assert(refused, { seed: 1, numRuns: cases(500) });
  });

  it('are spent by a successful join only, and stay spent after a restart', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'lattice-tokens-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const path = join(folder, 'tokens.json');
    const at = (nowMs: number) => new TokenStore(path, { wallMs: () => nowMs });
    const site = async () => ({ keys: { siteKey: 'key' }, directory: new AccountDirectory([]) });
    const admit = async () => ({ name: 'node-2' });
    const { secret } = await at(0).create(1_000, {});
    expect(readFileSync(path, 'utf8')).not.toContain(secret);
    await expect(at(1_000).redeem(secret, site, admit)).rejects.toMatchObject({ code: 'TOKEN_EXPIRED' });
    const ofWrongClock = await at(365 * 86_400_000).create(1_000, {});
    await expect(at(0).redeem(ofWrongClock.secret, site, admit)).rejects.toMatchObject({ code: 'TOKEN_EXPIRED' });
    await expect(at(1).redeem(secret, site, () => Promise.reject(new Error('no quorum')))).rejects.toThrow('no quorum');
    await at(999).redeem(secret, site, admit);
    await expect(at(999).redeem(secret, site, admit)).rejects.toThrow('already used by node-2');
  });
});

import { expect, it } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { DeviceLogin, type SavedLogin } from '../../../../core/device/link/index.ts';
import { releaseKeyStatement } from '../../../../core/protocol/index.ts';

const [old, next, own] = [createSigningKey(), createSigningKey(), createSigningKey()];
const configured = { username: 'pi', password: 'old', releaseKeys: [old.publicKey, own.publicKey] };

function offer(signer = old): Buffer {
  const endorsements = { [old.publicKey]: signer.sign(releaseKeyStatement(next.publicKey)) };
  return Buffer.from(JSON.stringify({ password: 'new', releaseKey: next.publicKey, endorsements }));
}

async function savedAfterOffer(): Promise<SavedLogin | undefined> {
  let saved: SavedLogin | undefined;
  const save = async (login: SavedLogin): Promise<void> => {
    saved = login;
  };
  expect(await new DeviceLogin({ ...configured, save }).take(offer())).toBe(true);
  return saved;
}

it('starts with what it saved, and falls back to the old password and back', async () => {
  const login = new DeviceLogin({ ...configured, saved: await savedAfterOffer() });
  expect(login.releaseKeys).toEqual([next.publicKey, own.publicKey]);
  for (const password of ['new', 'old', 'new']) {
    expect(login.password).toBe(password);
    login.refused();
  }
});

it('prefers a password that was configured since, and keeps the new release key', async () => {
  const login = new DeviceLogin({ ...configured, password: 'by hand', saved: await savedAfterOffer() });
  expect([login.password, login.releaseKeys[0]]).toEqual(['by hand', next.publicKey]);
});

it('changes nothing that it could not save', async () => {
  const login = new DeviceLogin({ ...configured, save: () => Promise.reject(new Error('ENOSPC')) });
  expect(await login.take(offer())).toBe(false);
  expect([login.password, login.releaseKeys]).toEqual(['old', configured.releaseKeys]);
});

it('trusts no release key that a trusted one has not signed', async () => {
  const login = new DeviceLogin(configured);
  await login.take(offer(next));
  expect(login.releaseKeys).toEqual(configured.releaseKeys);
});

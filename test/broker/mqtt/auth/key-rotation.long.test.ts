import { createCipheriv, createHmac } from 'node:crypto';
import { expect, it } from 'vitest';
import {
  ADMIN_USERNAME,
  accountTopic,
  encodeAccount,
  issuedPassword,
  loginPassword,
} from '../../../../core/auth/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { KEY_OFFER_TOPIC } from '../../../../core/protocol/index.ts';
import { accountWriter } from '../../support/accounts.ts';
import { connect, credentials, SITE_KEY, startBroker, startChain } from '../../support/harness.ts';
import { newFolder } from '../../support/store.ts';

const NEXT_KEY = 'the next site key for tests';
const HOUR_MS = 3_600_000;
const rotated = (graceMs = HOUR_MS) => ({
  siteKey: NEXT_KEY,
  previousSiteKeys: [{ siteKey: SITE_KEY, replacedMs: Date.now(), graceUntilMs: Date.now() + graceMs }],
});
const device = (siteKey: string, username: string, issue = 5) => ({
  username,
  password: issuedPassword(siteKey, username, issue),
});
const admin = (siteKey: string) => ({
  username: ADMIN_USERNAME,
  password: loginPassword(siteKey, 'operator', ADMIN_USERNAME),
});

it.each([4, 5] as const)(
  'hands a device its new password on its own connection only (MQTT %i)',
  async (protocolVersion) => {
    const { port } = await startBroker(rotated());
    const operator = await connect(port);
    await operator.mqtt.subscribeAsync(['#', '$SYS/#', KEY_OFFER_TOPIC]);
    const pi = await connect(port, { ...device(SITE_KEY, 'pi'), protocolVersion });
    await pi.mqtt.subscribeAsync(KEY_OFFER_TOPIC);
    const { password } = device(NEXT_KEY, 'pi');
    await expect.poll(() => pi.payloads().map((text) => JSON.parse(text).password)).toEqual([password]);
    await operator.mqtt.publishAsync('last', '', { qos: 1 });
    await expect.poll(() => operator.payloads('last')).toHaveLength(1);
    expect(operator.payloads().join()).not.toContain(password);
  },
);

it('grants the previous key nothing but the device passwords that it could have issued', async () => {
  const { port } = await startBroker(rotated());
  await connect(port, credentials('device', 'pi'));
  const refused = [
    admin(SITE_KEY),
    credentials('gateway', 'gateway-1'),
    credentials('console', 'console'),
    credentials('device', 'gateway-1'),
    device(SITE_KEY, 'pi', 999_999_999_999),
  ];
  for (const login of refused) await expect(connect(port, login), login.username).rejects.toMatchObject({ code: 4 });
});

it('closes and refuses old passwords when the grace period ends, and logs why', async () => {
  let aheadMs = 0;
  const clock = {
    monotonicMs: () => systemClock.monotonicMs(),
    setTimer: systemClock.setTimer.bind(systemClock),
    wallMs: () => systemClock.wallMs() + aheadMs,
  };
  const { port, log } = await startBroker(rotated(), { clock });
  const [old, moved] = [await connect(port, device(SITE_KEY, 'a')), await connect(port, device(NEXT_KEY, 'b'))];
  aheadMs = HOUR_MS;
  await expect.poll(() => old.mqtt.connected).toBe(false);
  expect(moved.mqtt.connected).toBe(true);
  await expect(connect(port, device(SITE_KEY, 'a'))).rejects.toMatchObject({ code: 4 });
  expect(log.map(({ msg }) => msg).join('\n')).toMatch(/grace period is over[\s\S]*lattice device rotate a/);
});

it('keeps revocations once the previous key is gone, and accepts no new record of that key', async () => {
  const first = await startBroker({ siteKey: SITE_KEY });
  await (await accountWriter(first.port))('lost', { issuedSince: 6 });
  await first.stop();
  const second = await startBroker(rotated(), {}, first.dataDir);
  const topic = accountTopic('home', 'lost');
  const forged = encodeAccount(SITE_KEY, accountTopic('home', 'pi'), {
    role: 'device',
    issuedSince: 6,
    isRemoved: true,
    updatedMs: 9,
  });
  await (await connect(second.port, admin(NEXT_KEY))).mqtt.publishAsync(topic.replace('lost', 'pi'), forged, {
    qos: 1,
    retain: true,
  });
  await connect(second.port, device(NEXT_KEY, 'pi'));
  await expect(connect(second.port, device(SITE_KEY, 'lost'))).rejects.toMatchObject({ code: 4 });
  await second.stop();
  const { port } = await startBroker({ siteKey: NEXT_KEY }, {}, first.dataDir);
  await expect(connect(port, device(NEXT_KEY, 'lost'))).rejects.toMatchObject({ code: 4 });
  await connect(port, device(NEXT_KEY, 'lost', 6));
});

it('does not let a broker that missed a revocation undo it by re-encrypting its stale record', async () => {
  const folder = await newFolder();
  const before = await startChain(2, {}, folder);
  await (await accountWriter(...before.map(({ port }) => port)))('lost', {});
  await before[1]?.stop();
  await (await accountWriter(before[0]!.port))('lost', { issuedSince: 6 });
  await before[0]?.stop();
  for (const parts of [rotated(), { siteKey: NEXT_KEY }]) {
    const brokers = await startChain(2, parts, folder);
    const login = (port: number) => connect(port, device(NEXT_KEY, 'lost')).catch(({ code }) => code);
    for (const { port } of brokers) await expect.poll(() => login(port)).toBe(4);
    for (const { stop } of brokers) await stop();
  }
});

it('migrates an account record of version 1 at startup', async () => {
  const topic = accountTopic('home', 'lost');
  const nonce = Buffer.alloc(12);
  const cipher = createCipheriv(
    'aes-256-gcm',
    createHmac('sha256', SITE_KEY).update(`account-record/${topic}`).digest(),
    nonce,
  );
  const body = Buffer.concat([
    cipher.update('{"role":"device","issuedSince":6,"isRemoved":true,"updatedMs":1}'),
    cipher.final(),
  ]);
  const payload = Buffer.concat([Buffer.of(1), nonce, cipher.getAuthTag(), body]);
  const first = await startBroker({ siteKey: SITE_KEY });
  await (await connect(first.port, admin(SITE_KEY))).mqtt.publishAsync(topic, payload, { qos: 1, retain: true });
  await first.stop();
  const { port } = await startBroker({ siteKey: SITE_KEY }, {}, first.dataDir);
  await expect(connect(port, device(SITE_KEY, 'lost'))).rejects.toMatchObject({ code: 4 });
  const reader = await connect(port, admin(SITE_KEY));
  await reader.mqtt.subscribeAsync(topic);
  await expect.poll(() => reader.payloads().map((text) => text.charCodeAt(0))).toEqual([3]);
});

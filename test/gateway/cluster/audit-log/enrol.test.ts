import { expect, test } from 'vitest';
import { createSigningKey, siteRootKey } from '../../../../core/auth/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import {
  addAuditAuthor,
  auditedTransaction,
  enrolAuthor,
  replaceAuditRoot,
  revokeAuditAuthor,
  selfEnrolling,
} from '../../../../gateway/cluster/audit-log/index.ts';
import { MemorySite, memoryCoordinator } from '../../../support/memory-site.ts';
import { verifyAuditLogOf } from './verify.ts';

const SITE_KEY = 'the key of a site, for tests';

function author(name: string) {
  return { name, key: createSigningKey() };
}

test("authors with the site key enrol in any order, even twice, and their events verify only against that key's root", async () => {
  const options = { group: memoryCoordinator(new MemorySite()), clock: new VirtualClock() };
  const authors = [author('gateway-1'), author('gateway-2'), author('operator')];
  await Promise.all([...authors, ...authors].map((one) => enrolAuthor(options, SITE_KEY, one)));
  for (const one of authors) await auditedTransaction({ ...options, author: one }, { act: 'config.set', details: {} });
  const rootKey = siteRootKey(SITE_KEY).publicKey;
  const verdict = await verifyAuditLogOf(options.group, { rootKey });
  expect(verdict).toMatchObject({ ok: true });
  const foreign = await verifyAuditLogOf(options.group, { rootKey: siteRootKey('another key').publicKey });
  expect(foreign).toMatchObject({ ok: false, count: 0 });
});

test('another site key cannot enrol', async () => {
  const options = { group: memoryCoordinator(new MemorySite()), clock: new VirtualClock() };
  await enrolAuthor(options, SITE_KEY, author('gateway-1'));
  await expect(enrolAuthor(options, 'another key', author('stranger'))).rejects.toMatchObject({
    code: 'LEDGER_INVALID',
  });
});

test('the root cannot be replaced or removed, so others can always enrol', async () => {
  const options = { group: memoryCoordinator(new MemorySite()), clock: new VirtualClock() };
  const operator = author('operator');
  await enrolAuthor(options, SITE_KEY, operator);
  await expect(enrolAuthor(options, SITE_KEY, author('site'))).rejects.toMatchObject({ code: 'COORDINATION_REJECTED' });
  const revoked = revokeAuditAuthor({ ...options, author: operator }, 'site');
  await expect(revoked).rejects.toMatchObject({ code: 'COORDINATION_REJECTED' });
  await enrolAuthor(options, SITE_KEY, author('gateway-9'));
});

test('a revoked author can re-enrol only with a new key', async () => {
  const options = { group: memoryCoordinator(new MemorySite()), clock: new VirtualClock() };
  const [stolen, operator] = [author('gateway-1'), author('operator')];
  for (const one of [stolen, operator]) await enrolAuthor(options, SITE_KEY, one);
  expect(await revokeAuditAuthor({ ...options, author: operator }, 'gateway-1')).toMatchObject({ succeeded: true });
  await expect(enrolAuthor(options, SITE_KEY, stolen)).rejects.toMatchObject({ code: 'AUTHOR_REVOKED' });
  const late = auditedTransaction({ ...options, author: stolen }, { act: 'config.set', details: {} });
  await expect(late).rejects.toMatchObject({ code: 'COORDINATION_REJECTED' });
  const renewed = author('gateway-1');
  await enrolAuthor(options, SITE_KEY, renewed);
  await expect(enrolAuthor(options, SITE_KEY, stolen)).rejects.toMatchObject({ code: 'AUTHOR_REVOKED' });
  await auditedTransaction({ ...options, author: renewed }, { act: 'config.set', details: {} });
  expect(await verifyAuditLogOf(options.group, { rootKey: siteRootKey(SITE_KEY).publicKey })).toMatchObject({
    ok: true,
  });
});

test('a revoked key cannot sign, even under another name', async () => {
  const options = { group: memoryCoordinator(new MemorySite()), clock: new VirtualClock() };
  const [anna, operator] = [author('anna'), author('operator')];
  // A second author with the same key, as when a data folder's account was renamed.
  const renamed = { name: 'anna-2', key: anna.key };
  for (const one of [anna, renamed, operator]) await enrolAuthor(options, SITE_KEY, one);
  expect(await revokeAuditAuthor({ ...options, author: operator }, 'anna')).toMatchObject({ succeeded: true });
  const late = auditedTransaction({ ...options, author: renamed }, { act: 'config.set', details: {} });
  await expect(late).rejects.toMatchObject({ code: 'COORDINATION_REJECTED' });
  await expect(enrolAuthor(options, SITE_KEY, renamed)).rejects.toMatchObject({ code: 'AUTHOR_REVOKED' });
});

test('a rotated site key takes over the root once, and the log verifies with either key', async () => {
  const options = { group: memoryCoordinator(new MemorySite()), clock: new VirtualClock() };
  const verdict = (siteKey: string) => verifyAuditLogOf(options.group, { rootKey: siteRootKey(siteKey).publicKey });
  await enrolAuthor(options, SITE_KEY, author('gateway-1'));
  const keys = { siteKey: 'the next key', previousSiteKeys: [{ siteKey: SITE_KEY, replacedMs: 0 }] };
  await Promise.all([replaceAuditRoot(options, keys), replaceAuditRoot(options, keys)]);
  await replaceAuditRoot(options, keys);
  await enrolAuthor(options, keys.siteKey, author('gateway-2'));
  for (const siteKey of [SITE_KEY, keys.siteKey]) expect(await verdict(siteKey)).toMatchObject({ ok: true, count: 5 });
  await expect(enrolAuthor(options, SITE_KEY, author('thief'))).rejects.toMatchObject({
    code: 'COORDINATION_REJECTED',
  });
  await expect(revokeAuditAuthor({ ...options, author: author('gateway-2') }, 'site')).rejects.toThrow('root');
});

test('a log that names the trusted key but has no signature of it is invalid', async () => {
  const options = { group: memoryCoordinator(new MemorySite()), clock: new VirtualClock() };
  await enrolAuthor(options, SITE_KEY, author('gateway-1'));
  const rootKey = siteRootKey('the next key').publicKey;
  await addAuditAuthor({ ...options, author: { name: 'site', key: siteRootKey(SITE_KEY) } }, 'site', rootKey);
  expect(await verifyAuditLogOf(options.group, { rootKey })).toMatchObject({ ok: false, count: 0 });
});

test('concurrent first appends enrol their author once', async () => {
  const options = { group: memoryCoordinator(new MemorySite()), clock: new VirtualClock() };
  const log = { ...options, author: selfEnrolling(options, { siteKey: SITE_KEY }, author('gateway-1')) };
  await Promise.all([1, 2, 3].map(() => auditedTransaction(log, { act: 'config.set', details: {} })));
  const verdict = await verifyAuditLogOf(options.group, { rootKey: siteRootKey(SITE_KEY).publicKey });
  // The log's first entry, one enrolment and the three events.
  expect(verdict).toMatchObject({ ok: true, count: 5 });
});

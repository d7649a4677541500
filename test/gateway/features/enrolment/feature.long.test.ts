import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../../core/base/time/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, TestNode } from '../../../support/in-process/index.ts';
import { addOperator, auditEntries, direct } from '../tokens/support.ts';
import { ask, logsIn, newToken, waitingAt } from './support.ts';

const refusal = (reason: string) => ({ code: 'ENROLMENT_REFUSED', detail: expect.stringContaining(reason) });
const OTHER = 'the secret of another Pi';

it('admits as many Pis as the token allows, however they repeat and race, until it expires or is revoked', async () => {
  const { node, clock } = await startSite();
  const { id, token } = await newToken(node, { devicesMax: 2 });
  const first = await ask(node, token, 'a');
  expect(first).toEqual({ id: expect.any(String) });
  expect(await ask(node, token, 'a')).toEqual(first);
  const racing = await Promise.all(['b', 'c', 'd'].map((serial) => ask(node, token, serial)));
  expect(racing.filter(({ code }) => code)).toMatchObject([refusal('used up'), refusal('used up')]);
  expect(await ask(node, `${token}x`, 'e')).toMatchObject(refusal('does not know'));
  expect((await node.json('token list')).tokens).toMatchObject([{ id, kind: 'enrolment', subject: 'gh: 2 of 2 used' }]);
  expect(await node.cli('status').catch((error) => error.message)).toContain('2 waiting for approval');

  await node.cli('device approve pi-a');
  const [left] = await waitingAt(node);
  await node.cli('token revoke', id);
  expect(await ask(node, token, left!.slice(3))).toMatchObject(refusal('revoked'));
  expect(await waitingAt(node)).toEqual([]);
  const dismissed = racing.find(({ code }) => !code).id;
  expect((await direct(node, node.endpoints, `POST /enrolments/${dismissed}/approve`, {})).status).toBe(404);
  expect(await logsIn(node, 'pi-a', (await ask(node, token, 'a')).password)).toBe(true);

  const brief = await newToken(node, { ttlMs: 60_000 });
  await ask(node, brief.token, 'f');
  await clock.advance(61_000, { stepMs: 10_000 });
  expect(await ask(node, brief.token, 'g')).toMatchObject(refusal('expired'));
  expect((await node.json('device approve --all')).approved).toMatchObject([{ device: 'pi-f' }]);
  expect((await node.json('token list')).tokens).toEqual([]);

  const entries = await auditEntries(node);
  const acts = ['enrolment.token', 'enrolment.request', 'enrolment.approve', 'token.revoke'];
  expect(entries.map(({ act }) => act)).toEqual(expect.arrayContaining(acts));
  const stored = await direct(node, node.endpoints, 'GET /v1/coordination/range?prefix=lattice/');
  for (const secret of [token, 'the secret of this Pi']) expect(JSON.stringify(stored.body)).not.toContain(secret);
});

it('gives a login only to the Pi that was approved, and replaces one only when asked to', async () => {
  const { node } = await startSite();
  const { token } = await newToken(node, { location: 'Greenhouse' });
  const [own, twin] = [await ask(node, token, 'a'), await ask(node, token, 'a', OTHER)];
  await expect(node.cli('device approve pi-a')).rejects.toThrow('Several Pis');
  await expect(node.cli('device approve --all')).rejects.toThrow('Skipped pi-a');
  await node.cli('device add plug');
  const approveWith = (...args: string[]) => expect(node.cli('device approve', own.id, ...args)).rejects;
  await approveWith('--name', 'plug').toThrow(
    /already a device named plug.*merge plug pi-a --keep old`\. The Pi is still waiting/,
  );
  await approveWith('--name', 'GH 4').toThrow('USAGE: "GH 4" is not a valid name');
  await approveWith('--label', 'x'.repeat(101)).toThrow('USAGE: --label');
  expect(await ask(node, token, 'a')).toEqual(own);
  await node.cli('device approve', own.id, '--name', 'gh-1', '--label', 'Tomatoes');
  const { password } = await ask(node, token, 'a');
  expect(await ask(node, token, 'a', OTHER)).toEqual(twin);

  expect(await node.cli('device waiting')).toContain('would replace the login of gh-1');
  await expect(node.cli('device approve a')).rejects.toThrow('--replace');
  expect((await direct(node, node.endpoints, `POST /enrolments/${twin.id}/approve`, {})).status).toBe(409);
  expect(await logsIn(node, 'pi-a', password)).toBe(true);
  expect(await node.cli('device approve a --replace')).toContain('as gh-1. Its earlier login is revoked');
  const replacement = (await ask(node, token, 'a', OTHER)).password;
  expect(await logsIn(node, 'pi-a', replacement)).toBe(true);
  expect(await logsIn(node, 'pi-a', (await ask(node, token, 'a')).password)).toBe(false);
  const { labels } = (await direct(node, node.endpoints, 'GET /device-labels')).body;
  expect(labels).toEqual([['gh-1', { label: 'Tomatoes', location: 'Greenhouse' }]]);

  for (const command of ['device lock-out gh-1', 'device remove gh-1 --yes']) {
    await node.cli(command);
    expect(await logsIn(node, 'pi-a', (await ask(node, token, 'a', OTHER)).password)).toBe(false);
  }
  await ask(node, token, 'b');
  await node.cli('device reject pi-b');
  expect(await ask(node, token, 'b')).toMatchObject(refusal('rejected'));
  expect(await waitingAt(node)).toEqual([]);
});

it('is closed to readers, staff and scoped users, and ends with its issuer', async () => {
  const { node } = await startSite();
  const issued = await newToken(node, {}, await addOperator(node, 'ada'));
  const { id } = await ask(node, issued.token, 'a');
  for (const [at, role] of ['reader', 'staff', 'staff --device pi-*'].entries()) {
    const user = await node.json(`user add user-${at} --role ${role}`);
    await eventually(async () => expect((await direct(node, user, 'GET /devices')).status).toBe(200));
    for (const route of ['GET /tokens', 'GET /enrolments', `DELETE /tokens/${issued.id}`])
      expect((await direct(node, user, route)).status, route).toBe(403);
    for (const path of ['enrolment-tokens', `enrolments/${id}/approve`, `enrolments/${id}/reject`])
      expect((await direct(node, user, `POST /${path}`, {})).status, path).toBe(403);
  }
  const body = { token: issued.token, serial: 'b', secret: OTHER };
  expect((await direct(node, node.endpoints, 'POST /enrol', body)).body.detail).toContain('HTTPS');
  await node.cli('user remove ada --yes');
  await eventually(async () => expect(await ask(node, issued.token, 'a')).toMatchObject(refusal('issuer')));
  expect(await waitingAt(node)).toEqual([]);
});

it('is void after a new site key or a restore', async () => {
  const site = await startSite();
  const { node } = site;
  const before = await newToken(node);
  await ask(node, before.token, 'a');
  await node.cli('key rotate --grace 7d');
  await eventually(async () => expect(await ask(node, before.token, 'a')).toMatchObject(refusal('does not know')));
  expect(await eventually(() => waitingAt(node))).toEqual([]);
  const [{ token }, restored, file] = [
    await newToken(node),
    await TestNode.prepare(),
    join(node.dataDir, 'site.backup'),
  ];
  site.nodes.push(restored);
  expect(await ask(node, token, 'b')).toHaveProperty('id');
  await node.cli('backup', file);
  await node.interrupt();
  await restored.cli('restore', file);
  await restored.up();
  await eventually(async () => expect(await ask(restored, token, 'b')).toMatchObject(refusal('does not know')));
});

it('forgets a token and its requests 30 days after its expiry [full]', async () => {
  const { node, clock } = await startSite();
  await ask(node, (await newToken(node)).token, 'a');
  await clock.advance(31 * DAY_MS, { stepMs: 12 * HOUR_MS });
  expect(await eventually(() => waitingAt(node))).toEqual([]);
  const { id } = await newToken(node);
  const { body } = await direct(node, node.endpoints, 'GET /v1/coordination/range?prefix=lattice/enrolment/');
  expect(body.keyValues).toMatchObject([{ key: `lattice/enrolment/v1/tokens/${id}` }]);
});

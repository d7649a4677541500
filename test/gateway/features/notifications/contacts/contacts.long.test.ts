import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { SMTPServer } from 'smtp-server';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { basicAuthHeader } from '../../../../../core/auth/index.ts';
import { newNtfyTopic } from '../../../../../core/protocol/webhooks/index.ts';
import { awaitDisk } from '../../../../../server/disk-wait.ts';
import { connect } from '../../../../server/served-node.ts';
import { eventually } from '../../../../support/eventually.ts';
import { TestSite } from '../../../../support/in-process/index.ts';
import { WebhookReceiver } from '../../../../support/webhook.ts';

const [TOKEN, USER_KEY, PASSWORD] = ['t'.repeat(30), 'u'.repeat(30), 'a-long-staff-password'];
let site: TestSite;
/** Stands in for both ntfy and Pushover. */
let mock: WebhookReceiver;
let server: string;

const cli = (line: string, ...more: string[]) => site.node.cli(line, ...more);
const bodiesAt = (path: string) => mock.requests.filter((each) => each.path.includes(path)).map(({ body }) => body);
const pushed = () => bodiesAt('/1/messages.json').map((body) => JSON.parse(body));
const soon = (check: () => unknown) => eventually(() => site.clock.advance(1_000).then(check));

async function api(path: string, body?: object, user?: string) {
  const { gateways, username, password } = site.node.endpoints;
  const authorization = user ? basicAuthHeader(user, PASSWORD) : basicAuthHeader(username, password);
  const response = await fetch(gateways[0]!.http + path, {
    headers: { authorization, 'content-type': 'application/json' },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  });
  return { status: response.status, body: await response.json() };
}

async function publish(metrics: object, ...devices: string[]): Promise<void> {
  const client = await connect(site.node, site.node.endpoints, { keepalive: 0 });
  const text = JSON.stringify(metrics);
  await Promise.all(devices.map((device) => client.publishAsync(`mesh/v1/home/${device}/state`, text, { qos: 1 })));
  await client.endAsync(true);
}

async function addStaff(name: string, device: string): Promise<void> {
  await cli(`user add ${name} --role staff --device ${device} --password ${PASSWORD}`);
  await soon(async () => expect((await api('/alerts', undefined, name)).status).toBe(200));
}

async function ownTopic(name: string): Promise<string> {
  const topic = newNtfyTopic();
  expect((await api('/alerts/own-contact', { address: { service: 'ntfy', topic } }, name)).status).toBe(200);
  return topic;
}

beforeAll(async () => {
  [mock, site] = [await WebhookReceiver.start(), await TestSite.start()];
  server = new URL(mock.url).origin;
  await cli(`alert contact services --ntfy-server ${server}`);
  expect((await api('/alerts/services', { pushover: { token: TOKEN, server } })).status).toBe(200);
});
beforeEach(async () => void (await cli('alert contact services --staff on')));
afterAll(() => Promise.all([site.destroy(), mock.stop()]));

it('fixes all e-mail contacts with one new password, and never shows it', async () => {
  const password = ' p@ss/#%41:?ü ';
  const smtp = new SMTPServer({
    allowInsecureAuth: true,
    disabledCommands: ['STARTTLS'],
    disableReverseLookup: true,
    onAuth: (auth, _, done) => (auth.password === password ? done(null, { user: 'farm' }) : done(new Error('No'))),
    onData: (stream, _, done) => stream.resume().on('end', done),
  });
  await once(smtp.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => new Promise((resolve) => smtp.close(resolve)));
  const { port } = smtp.server.address() as AddressInfo;
  const mail = { host: '127.0.0.1', port, security: 'starttls', username: 'farm@example.com' };
  await expect(cli('alert contact add a --email a@example.com')).rejects.toThrow(/exited with 2.*no mail server/s);
  await api('/alerts/services', { mail: { ...mail, password: 'outdated' } });
  for (const name of 'ab') await cli(`alert contact add ${name} --email ${name}@example.com`);
  await expect(cli('alert contact test a')).rejects.toThrow('refused the login');
  const saved = await api('/alerts/services', { mail: { ...mail, password } });
  await cli('alert contact services --from alarms@example.com');
  for (const name of 'ab') await cli(`alert contact test ${name}`);
  await expect(cli('alert contact services --mail-user other')).rejects.toThrow('password is needed');
  await expect(cli('alert contact services --mail-host none')).rejects.toThrow('still uses');
  const stored = await api('/v1/coordination/range?prefix=lattice/');
  expect(JSON.stringify(stored)).toContain('alert.contact.services');
  expect(JSON.stringify([saved, stored, await api('/alerts')])).not.toMatch(/p@ss|p%40ss|outdated|t{30}/);
  // As the site's contact, one would get later tests' alerts, and the failed retries would replace their last error.
  for (const name of 'ab') await cli(`alert contact remove ${name}`);
});

it("gives ntfy contacts the server's new login, and leaves them at their server", async () => {
  const { topic } = await site.node.json('alert contact add phone --ntfy --mine');
  await cli(`alert contact services --ntfy-server ${server.replace('//', '//farm:secret@')}`);
  expect((await api('/alerts/services')).body.ntfy).toBe(server);
  await cli(`alert contact services --ntfy-server ${server}/moved`);
  await cli('alert contact test phone');
  const headers = { authorization: basicAuthHeader('farm', 'secret') };
  expect(mock.requests.at(-1)).toMatchObject({ path: `/${topic}`, headers });
  const mine = expect.objectContaining({ name: 'phone', isMine: true });
  expect(await site.node.json('alert contact list')).toContainEqual(mine);
});

it("rings Pushover until that device's alert is acknowledged, over or silenced", async () => {
  await cli(`alert contact add night --pushover ${USER_KEY}`);
  await cli('alert add flood --contact night --when', 'depth > 5');
  for (const at of [1, 2, 3]) {
    await publish({ depth: 9 }, `sump-${at}`);
    await soon(() => expect(pushed()).toHaveLength(at));
  }
  expect(pushed()[0]).toMatchObject({ token: TOKEN, user: USER_KEY, priority: 2, retry: 60, expire: 3_000 });
  expect(pushed()[0].message).toContain('sump-1');
  const cancels = pushed().map(({ tags }) => `/1/receipts/cancel_by_tag/${tags}.json`);
  const cancelled = (...counts: number[]) =>
    soon(() => expect(cancels.map((path) => bodiesAt(path).length)).toEqual(counts));
  await cli('alert ack flood --device sump-1');
  await cancelled(1, 0, 0);
  await publish({ depth: 0 }, 'sump-2');
  await cancelled(1, 1, 0);
  await soon(() => expect(pushed().at(-1).priority).toBe(-1));
  mock.respond = (response) => void response.writeHead(bodiesAt(cancels[2]!).length === 1 ? 503 : 200).end();
  await cli('alert silence flood --for 1h');
  await cancelled(1, 1, 2);
  expect(bodiesAt(cancels[0]!)).toEqual([JSON.stringify({ token: TOKEN })]);
});

it("lets staff set only their own contact, from the site's services, if an operator allows it", async () => {
  await addStaff('ana', 'bench');
  await cli(`alert contact add ana --webhook ${mock.url}`);
  const status = async (path: string, body: object) => (await api(`/alerts/${path}`, body, 'ana')).status;
  const address = { service: 'ntfy', topic: newNtfyTopic() };
  for (const path of ['own-contact', 'contact-test']) {
    expect(await status(path, { address: { ...address, server: mock.url } })).toBe(403);
    expect(await status(path, { address: { ...address, topic: 'hook/s3cr3t' } })).toBe(400);
  }
  expect(await status('contact-test', { destination: { channel: 'webhook', url: mock.url } })).toBe(403);
  expect(await status('contact-test', { name: 'ana' })).toBe(404);
  expect(await status('own-contact', { address, name: 'ana' })).toBe(400);
  expect(await status('contacts', { address, name: 'ana', replace: true })).toBe(403);
  expect(await status('services', { ntfy: mock.url })).toBe(403);
  expect(bodiesAt('/hook')).toEqual([]);
  await ownTopic('ana');
  const topic = await ownTopic('ana');
  expect((await api('/alerts', undefined, 'ana')).body.contacts).toMatchObject([{ name: 'ana-2', isMine: true }]);
  for (let sent = 1; sent < 10; sent++) await status('contact-test', { name: 'ana-2' });
  expect(await status('contact-test', { name: 'ana-2' })).toBe(429);
  expect(bodiesAt(topic)).toHaveLength(9);
  await cli('alert contact services --staff off');
  for (const path of ['own-contact', 'contact-test']) expect(await status(path, { address })).toBe(403);
});

it('tells staff of their devices in a large group, also of one that joins late, and of the recovery', async () => {
  const topics = [];
  for (const name of ['xia', 'yan']) topics.push(await addStaff(name, `${name}-*`).then(() => ownTopic(name)));
  const [xia, yan] = topics as [string, string];
  const vaults = Array.from({ length: 30 }, (_, at) => `vault-${at}`);
  const active = (state: string, count: number) => async () => {
    const alerts: { rule: string; state: string }[] = (await api('/alerts')).body.active;
    expect(alerts.filter((each) => each.rule === 'wet' && each.state === state)).toHaveLength(count);
  };
  await cli('alert add wet --contact xia --contact yan --when', 'damp > 5');
  // Silence the rule while the 31 alerts fire, so that ending the silence announces them as one group, whatever their timing.
  await cli('alert silence wet --for 1h');
  await publish({ damp: 9 }, 'xia-1', ...vaults);
  await eventually(active('firing', 31));
  await cli('alert silence wet --end');
  await eventually(() => expect(bodiesAt(xia)).toHaveLength(1));
  await site.clock.advance(1_000);
  await publish({ damp: 9 }, 'xia-2', 'yan-1');
  await eventually(active('firing', 33));
  await site.clock.advance(45_000);
  await eventually(async () => expect((await api('/alerts')).body.deliveries.queued).toBe(0));
  await publish({ damp: 0 }, 'xia-1', 'xia-2', 'yan-1', ...vaults);
  await eventually(() => expect(bodiesAt(xia).slice(2).join()).toMatch(/xia-1.*xia-2|xia-2.*xia-1/s));
  expect(bodiesAt(xia).slice(0, 2)).toEqual(['xia-1: Damp is above 5', 'xia-2: Damp is 9, above 5']);
  await eventually(() => expect(bodiesAt(yan)).toEqual(['yan-1: Damp is 9, above 5', 'yan-1: Damp is back at 0']));

  await publish({ damp: 9 }, 'vault-alone');
  const unseen = { rule: 'wet', reason: expect.stringContaining('notifies nobody else') };
  await eventually(async () => expect((await api('/alerts')).body.deliveries.lastError).toMatchObject(unseen));
  await publish({ damp: 0 }, 'vault-alone');
  await eventually(async () => expect((await api('/alerts')).body.deliveries.queued).toBe(0));
});

it("sets up a shop's manager, a rule for all managers and the silence of a shop", async () => {
  await publish({ chill: 1 }, 'case-1', 'case-2');
  for (const at of [1, 2]) await soon(() => cli(`device set case-${at} --location Shop-${at}`));
  expect(await cli('alert add cases --notify-scopes --when', 'chill > 5')).toMatch(
    /notifies: MQTT, the people responsible for the device, again every 4h\..*Try it with/s,
  );
  await expect(cli('alert contact add ivy --ntfy --user ivy')).rejects.toThrow('There is no user ivy.');
  await cli(`user add ivy --role staff --location shop-1 --password ${PASSWORD}`);
  const { topic, ...contact } = await site.node.json('alert contact add ivy --ntfy --user ivy');
  expect(contact).toMatchObject({ staff: 'ivy', rules: ['cases'] });
  const address = { service: 'ntfy', topic };
  expect((await api('/alerts/contacts', { name: 'x', address, user: 'ivy' }, 'ivy')).status).toBe(403);

  await cli('alert silence cases --location Shop-2 --between 01:00-01:01');
  const silence = (location: string) => api('/alerts/rules/cases/silence', { forMs: 3_600_000, location }, 'ivy');
  expect((await silence('Shop-2')).status).toBe(404);
  expect((await silence('Shop-1')).body).toMatchObject({ silences: [{ location: 'Shop-1' }], recurringSilences: [] });
  expect(await cli('alert list')).toMatch(/cases is silenced in Shop-1 until.*silenced in Shop-2 01:00-01:01/s);
  expect(await cli('alert silence cases --end --location SHOP-1')).not.toContain('Shop-1');
  await publish({ chill: 9 }, 'case-1');
  await soon(() => expect(bodiesAt(topic).join()).toContain('case-1'));
  const owner = await site.node.json('alert contact add owner --ntfy');
  await cli('site set --notify owner');
  await publish({ chill: 9 }, 'case-2');
  await soon(() => expect(bodiesAt(owner.topic).join()).toContain('case-2'));
  expect(bodiesAt(topic).join()).not.toContain('case-2');
  await cli('site set --notify nobody');

  expect(await cli('alert edit cases --for 1m')).toContain('the people responsible');
  expect(await cli('alert edit cases --no-notify-scopes')).toContain('To reach a person');
  await cli('site set --notify default');
  await cli('alert remove cases');
});

it("notifies another contact in place of a removed operator's phone", async () => {
  await cli(`user add abe --role operator --password ${PASSWORD}`);
  await soon(async () => expect((await api('/alerts', undefined, 'abe')).status).toBe(200));
  const topic = await ownTopic('abe');
  await cli('alert add leak --contact abe --when', 'drip > 5');
  await cli('site set --notify owner');
  await cli('user remove abe --yes');
  const abe = expect.objectContaining({ name: 'abe', removedUser: 'abe', hasLeft: true });
  await soon(async () => expect(await site.node.json('alert contact list')).toContainEqual(abe));
  await publish({ drip: 9 }, 'crypt');
  await soon(() => expect(JSON.stringify(mock.requests)).toContain('crypt'));
  expect(bodiesAt(topic).join()).not.toContain('crypt');
  await expect(cli('status')).rejects.toThrow('The contact abe gets no alerts');
  await cli('alert remove leak');
  await cli('site set --notify nobody');
});

it('sends staff only their own alerts, and nothing once they are removed', async () => {
  await addStaff('ben', 'z-*');
  const topic = await ownTopic('ben');
  await cli('alert add hot --contact ben --when', 'heat > 5');
  await publish({ heat: 9 }, 'vault');
  await publish({ heat: 9 }, 'z-bench');
  await soon(() => expect(bodiesAt(topic).join()).toContain('z-bench'));
  expect(JSON.stringify(mock.requests)).not.toContain('vault');
  const unseen = { rule: 'hot', reason: expect.stringContaining('the rule notifies nobody else') };
  await soon(async () => expect((await api('/alerts')).body.deliveries.lastError).toMatchObject(unseen));

  await cli('user remove ben --yes');
  await addStaff('ben', 'z-*');
  await cli('alert add loud --contact ben --when', 'noise > 5');
  await publish({ noise: 9 }, 'z-later');
  await soon(() => expect(JSON.stringify(mock.requests)).toContain('z-later'));
  expect(bodiesAt(topic).join()).not.toContain('z-later');
  await expect(cli('status')).rejects.toThrow('The contact ben gets no alerts');
});

it('restores the services, and whose contacts still count', async () => {
  const topics = [];
  for (const name of ['gus', 'hal']) topics.push(await addStaff(name, 'shed').then(() => ownTopic(name)));
  const [earlier, present] = topics as [string, string];
  await cli('user remove gus --yes');
  await addStaff('gus', 'shed');
  await cli('alert add smoke --contact gus --contact hal --when', 'soot > 5');
  const [file, services] = [`${site.node.dataDir}.backup`, await api('/alerts/services')];
  onTestFinished(() => rm(file, { force: true }));
  await cli('backup', file);
  await site.node.interrupt();
  await rm(site.node.dataDir, { recursive: true });
  await cli('restore', file);
  await site.node.up();
  await soon(async () => expect(await api('/alerts/services')).toEqual(services));
  await publish({ soot: 9 }, 'shed');
  await soon(() => expect(bodiesAt(present).join()).toContain('shed'));
  await expect(cli('alert contact test gus')).rejects.toThrow('was removed');
  expect(bodiesAt(earlier)).toEqual([]);
});

it('tells present staff that the node cannot start on its disk', async () => {
  const topics = [];
  for (const name of ['dan', 'eve']) topics.push(await addStaff(name, 'bench').then(() => ownTopic(name)));
  const [removed, present] = topics as [string, string];
  await cli('user remove dan --yes');
  await soon(async () => expect((await api('/alerts', undefined, 'dan')).status).toBe(401));
  await site.node.interrupt();
  const told = eventually(() => expect(bodiesAt(present).join()).toContain('your devices may not be watched'));
  site.node.disk.break('EROFS');
  onTestFinished(() => site.node.disk.repair());
  const shutdown = told.catch(() => {});
  await awaitDisk({ dataDir: site.node.dataDir, fault: 'read-only', tell: () => {}, shutdown });
  await told;
  expect(bodiesAt(removed)).toEqual([]);
});

import { createPrivateKey, createPublicKey } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Exposure } from '../../../../cli/offline/keys/exposure.ts';
import * as auth from '../../../../core/auth/index.ts';
import { loadOrCreateSigningKey } from '../../../../core/auth/index.ts';
import { gatewayRequest } from '../../../../core/clients/gateway-client/index.ts';
import { trustCa } from '../../../../core/net/tls/index.ts';
import {
  loadEndpoints,
  loginLink,
  type MeshSecrets,
  readSecrets,
  saveBuiltInUser,
} from '../../../../core/site/local-mesh/index.ts';
import { LINK_HEADER } from '../../../../dashboards/console/model/boards.ts';
import { adminAccount } from '../../../../gateway/admin/accounts.ts';
import { readArchive } from '../../../../server/backup/archive.ts';
import { logIn } from '../../../dashboards/support/session.ts';
import { eventually } from '../../../support/eventually.ts';
import { type TestNode, TestSite } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';
import { nodeCertificate } from '../../../support/node-certificates.ts';
import { interruptedAt } from '../../../support/power-failure.ts';
import { Listeners, type Login, type Verdicts } from './listeners.ts';

type Credential = (at: Listeners) => Promise<Verdicts>;

const folder = mkdtempSync(join(tmpdir(), 'lattice-leak-'));
let site: TestSite;
let first: TestNode;
let second: TestNode;
let listeners: [Listeners, Listeners];

beforeAll(async () => {
  site = await TestSite.start({ nodes: 2 });
  [first, second] = site.nodes as [TestNode, TestNode];
  trustCa(String(first.endpoints.ca));
  listeners = [await Listeners.of(first), await Listeners.of(second)];
});
afterAll(async () => {
  await site.destroy();
  rmSync(folder, { recursive: true });
});

const secretsOf = ({ dataDir }: TestNode): MeshSecrets => readSecrets(dataDir) as MeshSecrets;
const form = (fields: Record<string, string>): RequestInit => ({ method: 'POST', body: new URLSearchParams(fields) });

async function call(account: Login, path: string, body: object = {}, at = listeners[0]) {
  const response = await gatewayRequest(at.gateway + path, { account, method: 'POST', body });
  expect(response.status, path).toBeLessThan(300);
  return response.json();
}

/** Advances the clock while a command waits for restarts or timeouts. */
async function hurried<T>(work: Promise<T>): Promise<T> {
  let isDone = false;
  void Promise.allSettled([work]).then(() => (isDone = true));
  await eventually(() => expect(isDone).toBe(true), 180_000, 100);
  return work;
}

/** The names of the credentials that any listener of either node accepts. */
async function working(credentials: Record<string, Credential>): Promise<string[]> {
  const names = new Set<string>();
  for (const [name, credential] of Object.entries(credentials))
    for (const at of listeners)
      if (Object.values(await eventually(() => credential(at))).includes(true)) names.add(name);
  return [...names];
}

const ofPassword =
  (login: Login): Credential =>
  (at) =>
    at.password(login);

/** Everything that grants access in a backup, or follows from it. */
async function fromBackup(): Promise<Record<string, Credential>> {
  const [path, files] = [join(folder, 'site.backup'), new Map<string, string>()];
  await first.cli('backup', path);
  for await (const record of readArchive(path)) if (record.type === 'file') files.set(record.name, atob(record.data));
  const secrets: MeshSecrets = JSON.parse(String(files.get('secrets.json')));
  // A new file or field may be a new secret, which `key reset` must replace or name.
  expect([...files.keys()].filter((name) => !/^(layout|network|engines)\.json$/.test(name))).toEqual([
    'secrets.json',
    'operator.key',
    'node/ca.crt',
    'node/ca.key',
  ]);
  expect(Object.keys(secrets).sort()).toEqual(['consoleToken', 'operator', 'reader', 'serverKey', 'siteKey']);
  const { siteKey, serverKey } = secrets;
  const derived = (role: Parameters<typeof auth.loginPassword>[1], username: string) => ({
    username,
    password: auth.loginPassword(siteKey, role, username),
  });
  const authority = { ca: String(files.get('node/ca.crt')), caKey: String(files.get('node/ca.key')) };
  const auditKey = (await loadOrCreateSigningKey(join(first.dataDir, 'operator.key'))).publicKey;
  return {
    operator: ofPassword(secrets.operator),
    reader: ofPassword(secrets.reader as Login),
    admin: ofPassword(adminAccount(siteKey)),
    gateway: ofPassword(derived('gateway', 'gateway-1')),
    store: ofPassword(derived('store', 'gateway-1')),
    console: ofPassword(derived('console', 'console')),
    loginLink: async (at) => {
      const response = await fetch(loginLink(at.console, secrets), { redirect: 'manual' });
      return { console: response.headers.has('set-cookie') };
    },
    auditKey: async () => {
      await first.cli('kv put enrolled yes');
      await first.cli('token create');
      return { audit: (await first.cli('kv get lattice/ledger/authors/operator')).includes(auditKey) };
    },
    derivedDevice: ofPassword(derived('device', 'newcomer')),
    timeKey: (at) => at.time(siteKey),
    nodeCertificate: (at) => at.peer(async (name) => (await nodeCertificate(folder, name, authority)).files, siteKey),
    serverKey: async (at) => ({
      tls: (await at.certificate()).checkPrivateKey(createPrivateKey(String(serverKey?.pem))),
    }),
    ca: async (at) => ({ tls: (await at.certificate()).verify(createPublicKey(authority.caKey)) }),
  };
}

/** The one-use credentials. They are issued in the name of `operator`, so that no user's removal voids them. */
async function oneUse(guest: string): Promise<Record<string, Credential>> {
  const account = loadEndpoints(first.dataDir);
  const { path } = await call(account, '/invitations', { username: guest, role: 'reader' });
  const { code } = await first.json('user recovery-code');
  const password = 'a chosen password';
  return {
    invitation: async (at) => ({ console: await at.http(at.console + path, form({ password }), [400]) }),
    recoveryCode: async (at) => ({
      console: await at.http(`${at.console}/login/recover`, form({ code, password }), [400]),
    }),
  };
}

/** Everything else that an operator can ask for. */
async function fromOperator(anna: Login): Promise<Record<string, Credential>> {
  const account = loadEndpoints(first.dataDir);
  const tokens: string[] = [
    (await first.json('token create --ttl 30d')).token,
    (await second.json('token create')).token,
  ];
  const { line } = await call(account, '/devices/home/pi/install-line');
  const { id } = await call(anna, '/boards', { name: 'Wall' });
  const { secret } = await call(anna, `/boards/${id}/links`, { name: 'Tablet' });
  const upload = new URL((await first.json('device add station --kind collectd-http')).url).pathname;
  await first.cli('device add meter --certificate --out', folder);
  const [cert, key] = ['crt', 'key'].map((extension) => readFileSync(join(folder, `meter.${extension}`), 'utf8'));
  const spare = await first.json('user add spare --role operator');
  const session = async (user?: Login): Promise<Credential> => {
    const { cookie } = await eventually(() => logIn(first, user));
    return async (at) => ({ console: await at.http(`${at.console}/api/session`, { headers: { cookie } }) });
  };
  return {
    anna: ofPassword(anna),
    annaSession: await session(anna),
    spareSession: await session({ username: 'spare', password: spare.password }),
    linkSession: await session(),
    firstToken: (at) => at.token(String(tokens[0])),
    secondToken: (at) => at.token(String(tokens[1])),
    installLine: async (at) => {
      const script = await (
        await fetch(at.gateway.replace('http', 'https') + /\/pi\/pi\/[\w-]+/.exec(line)?.[0])
      ).text();
      expect(script).toMatch(/sha256\/\/|Get a new line/);
      return { gateway: script.includes('sha256//') };
    },
    boardLink: async (at) => ({
      console: await at.http(`${at.console}/api/wall`, { headers: { [LINK_HEADER]: secret } }, [401, 403, 404]),
    }),
    spare: ofPassword(spare),
    grafana: ofPassword(await first.json('user add grafana')),
    device: ofPassword(await first.json('device add kitchen')),
    uploadUrl: (at) => at.upload(upload),
    certificate: (at) => at.mqtt({ cert: String(cert), key: String(key) }),
  };
}

/** The credentials that the command's list of exposures warns of. */
function named(exposed: Exposure[]): string[] {
  const ofKind: Record<string, string[]> = {
    'device-passwords': ['derivedDevice', 'timeKey', 'device', 'uploadUrl'],
    'server-key': ['serverKey'],
    ca: ['ca'],
  };
  const ofName: Record<string, string> = {
    'operators spare': 'spare',
    'users grafana': 'grafana',
    'device-certificates meter': 'certificate',
  };
  return exposed
    .flatMap(({ kind, names }) => ofKind[kind] ?? names.flatMap((name) => ofName[`${kind} ${name}`] ?? []))
    .sort();
}

it('leaves only the credentials that it names as exposed, and its remedies end those [full]', async () => {
  expect(await working(await oneUse('guest'))).toEqual(['invitation', 'recoveryCode']);
  await eventually(() => Promise.all([first, second].map((node) => node.cli('audit list'))));
  const anna = await first.json('user add anna --role operator');
  const reusable = { ...(await eventually(() => fromOperator(anna))), ...(await fromBackup()) };
  // Nodes pin each other's keys, so the CA's key alone never admits one.
  expect(await working(reusable)).toEqual(Object.keys(reusable).filter((name) => name !== 'nodeCertificate'));
  const all = { ...reusable, ...(await oneUse('visitor')) };

  expect(await first.cli('user remove anna --yes')).toContain('lattice key reset');
  const { exposed, pending } = await hurried(first.json('key reset --yes --grace 7d'));
  expect(pending).toEqual([]);
  expect(named(exposed)).toHaveLength(9);
  expect((await working(all)).sort()).toEqual(named(exposed));

  await first.cli('user remove spare --yes');
  await first.cli('user passwd grafana');
  await first.cli('device rotate meter --certificate --out -');
  await hurried(second.cli('key end-grace'));
  await first.cli('key rotate-server --yes');
  await eventually(async () => expect(await working({ serverKey: reusable['serverKey'] as Credential })).toEqual([]));
  expect(await working(all)).toEqual(['ca']);
  expect(await first.json('audit verify')).toMatchObject({ ok: true });
  expect(await first.cli('audit list')).toMatch(/operator +key\.reset/);
});

it('shows what will stop working, and changes nothing without a confirmation', async () => {
  const before = secretsOf(first);
  expect(await first.cli('key reset --dry-run --grace 7d')).toMatch(
    /stop working:.*Grafana.*in 7 d.*stay exposed:.*node-1, node-2.*CA/s,
  );
  const { code, stderr } = await lattice('key', 'reset', '--grace', '0', '--data', first.dataDir);
  expect({ code, stderr }).toEqual({
    code: 4,
    stderr: expect.stringMatching(/upload URL, at once.*Confirm with --yes/s),
  });
  expect(secretsOf(first)).toEqual(before);
});

it('has no default grace period', async () => {
  const before = secretsOf(first);
  for (const args of [['--yes'], []]) {
    const result = await lattice('key', 'reset', ...args, '--data', first.dataDir);
    expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining('with --grace') });
  }
  expect(secretsOf(first)).toEqual(before);
});

it('can be repeated at once after a crash', async () => {
  const crashed = interruptedAt('after', join(first.dataDir, 'secrets.json'), () =>
    first.cli('key reset --yes --grace 7d'),
  );
  await expect(crashed).rejects.toThrow('power failure');
  expect(await hurried(first.json('key reset --yes --grace 7d'))).toMatchObject({ pending: [] });
});

it('gives old credentials no new secret while the nodes restart, and finishes after a crash', async () => {
  const old = secretsOf(first);
  const session = await logIn(first, { username: 'operator', password: old.operator.password });
  const crashed = interruptedAt('after', join(first.dataDir, 'secrets.json'), () =>
    first.cli('key reset --yes --grace 7d'),
  );
  await expect(crashed).rejects.toThrow('power failure');
  const [backups, tokens] = [[] as string[], [] as string[]];
  const ask = async (account: Login, at: Listeners): Promise<unknown> => {
    const headers = { authorization: auth.basicAuthHeader(account.username, account.password) };
    const collect = (response: unknown) => tokens.push(...(JSON.stringify(response).match(/lattice1\.[\w.-]+/g) ?? []));
    return Promise.allSettled([
      fetch(`${at.gateway}/v1/admin/snapshot`, { method: 'POST', headers }).then(async (response) =>
        backups.push(await response.text()),
      ),
      call(account, '/nodes/invitation', {}, at).then(collect),
      session.send('POST', '/api/gateway/nodes/invitation', { password: old.operator.password }).then(collect),
      at.api('/v1/tokens', { headers, body: { ttlMs: 3_600_000 } }).then(collect),
    ]);
  };
  await eventually(async () => {
    await Promise.all(
      [old.operator, adminAccount(old.siteKey)].flatMap((login) => listeners.map((at) => ask(login, at))),
    );
    for (const node of site.nodes)
      expect(loadEndpoints(node.dataDir).password).toBe(secretsOf(first).operator.password);
  });
  const files = backups.flatMap((text) => /"secrets\.json","data":"(.*?)"/.exec(text)?.[1] ?? []).map(atob);
  expect(files.some((file) => file.includes(secretsOf(first).siteKey))).toBe(false);
  for (const token of tokens) expect(await working({ token: (at) => at.token(token) })).toEqual([]);
  expect(await working({ old: ofPassword(old.operator), new: ofPassword(secretsOf(first).operator) })).toEqual(['new']);
});

it('names an offline node, which takes the new key and passwords together, and keeps a removal and an ACL', async () => {
  await eventually(() => first.cli('user acl operator --deny tele/safe/#'));
  await first.cli('user remove reader --yes');
  const old = secretsOf(second);
  await second.interrupt();
  // Its password has a later date than the new one, as after a change under a fast clock.
  await saveBuiltInUser(second.dataDir, 'operator', { updatedMs: Date.now() + 86_400_000 });
  const { pending, exposed, password, reader } = await hurried(first.json('key reset --yes --grace 0'));
  expect({ pending, reader }).toEqual({ pending: ['node-2'], reader: undefined });
  expect(exposed).toContainEqual(expect.objectContaining({ kind: 'offline-nodes', names: ['node-2'] }));

  await hurried(second.launch());
  await eventually(() => expect(secretsOf(second).siteKey).toBe(secretsOf(first).siteKey));
  expect(secretsOf(second).operator.password).toBe(password);
  const logins = { old: old.operator, admin: adminAccount(old.siteKey), new: { username: 'operator', password } };
  await eventually(() => second.cli('token create'));
  expect(
    await working(Object.fromEntries(Object.entries(logins).map(([name, login]) => [name, ofPassword(login)]))),
  ).toEqual(['new']);
  expect(await second.cli('user list')).not.toMatch(/^reader/m);
  expect(await second.cli('user acl operator')).toContain('tele/safe/#');
});

it('names a user who was added under the name of the removed `reader`', async () => {
  await first.cli('user add reader');
  const { stops, exposed } = await first.json('key reset --dry-run');
  expect(stops.join()).not.toContain('reader');
  expect(exposed).toContainEqual(expect.objectContaining({ kind: 'users', names: expect.arrayContaining(['reader']) }));
});

it('works without a quorum, and defers its audit entry', async () => {
  const old = secretsOf(first);
  await hurried(first.interrupt());
  const { code, stdout, stderr } = await hurried(
    lattice('key', 'reset', '--yes', '--grace', '7d', '--data', second.dataDir),
  );
  expect({ code, stderr }).toEqual({ code: 0, stderr: expect.stringContaining('(key.reset) is deferred') });
  expect(stdout).toMatch(/Not applied yet on node-1.*Still exposed.*offline node[^\n]*\n +node-1/s);
  expect(Object.values(await listeners[1].password(old.operator))).not.toContain(true);
  expect(Object.values(await listeners[1].password(secretsOf(second).operator))).not.toContain(false);
});

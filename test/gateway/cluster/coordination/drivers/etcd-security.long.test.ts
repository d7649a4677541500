import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { systemClock } from '../../../../../core/base/time/index.ts';
import { generateKeys, issueCertificate } from '../../../../../core/net/tls/index.ts';
import {
  type Coordinator,
  etcdDriverSchema,
  openEtcdCoordinator,
} from '../../../../../gateway/cluster/coordination/index.ts';
import { FaultyProxy } from '../../../../contract/proxy.ts';
import { certificateFolder } from '../../../../support/certificates.ts';
import { eventually } from '../../../../support/eventually.ts';
import { freePort } from '../../../../support/free-port.ts';
import { describeWithPeers } from '../../../../support/peers.ts';
import { protect, ROOT, USER } from '../etcd-access.ts';
import { startEtcd } from '../etcd-server.ts';

async function open(endpoints: string[], changes: object = {}): Promise<Coordinator> {
  const config = etcdDriverSchema.parse({ driver: 'etcd', endpoints, ...changes });
  const coordinator = await openEtcdCoordinator(config, { clock: systemClock, random: seededRandom('etcd') });
  onTestFinished(() => coordinator.close());
  return coordinator;
}

async function etcdWith(flags: (url: string) => string[] = () => []): Promise<string> {
  const server = await startEtcd((url) => ['--bcrypt-cost', '4', ...flags(url)]);
  onTestFinished(() => server.stop());
  return server.url;
}

/** Makes every kind of call that a gateway makes. */
async function exercise(store: Coordinator): Promise<void> {
  const lease = await store.grantLease(10_000);
  const { revision } = await store.put('a', '1', { leaseId: lease.id });
  await store.keepAlive(lease.id);
  expect((await store.range({ prefix: '' })).keyValues).toMatchObject([{ key: 'a', value: '1' }]);
  for await (const batch of store.watch(
    { prefix: '' },
    { fromRevision: revision, signal: AbortSignal.timeout(30_000) },
  )) {
    expect(batch.revision).toBe(revision);
    break;
  }
  await store.revokeLease(lease.id);
  expect(await store.status()).toMatchObject({ revision: revision + 1 });
}

async function certificates(caKey: string, name: string) {
  const folder = certificateFolder();
  const { publicKey, privateKey } = generateKeys();
  const { ca, cert } = await issueCertificate({ caKey, unit: 'nodes', name, hosts: ['127.0.0.1'], publicKey });
  const files = { caFile: join(folder, 'ca'), certFile: join(folder, 'cert'), keyFile: join(folder, 'key') };
  writeFileSync(files.caFile, ca);
  writeFileSync(files.certFile, cert);
  writeFileSync(files.keyFile, privateKey);
  return files;
}

describeWithPeers('etcd with authentication and TLS', ['etcd'], () => {
  test('a client certificate gets in and names the user; a wrong CA, host or certificate does not', async () => {
    const { privateKey: caKey } = generateKeys();
    const [own, client] = [await certificates(caKey, 'etcd'), await certificates(caKey, USER.username)];
    const foreign = await certificates(generateKeys().privateKey, USER.username);
    const secure = `https://127.0.0.1:${await freePort()}`;
    const plain = await etcdWith((url) => [
      ...['--listen-client-urls', `${url},${secure}`, '--client-cert-auth', '--trusted-ca-file', own.caFile],
      ...['--cert-file', own.certFile, '--key-file', own.keyFile],
    ]);
    await exercise(await open([`${secure}/`], client));
    await protect(plain);
    await exercise(await open([secure], client));
    await exercise(await open([secure], { ...own, ...USER }));
    const refused: [string, object, RegExp][] = [
      [secure, {}, /certificate/],
      [secure, { ...client, caFile: foreign.caFile }, /certificate/],
      [secure.replace('127.0.0.1', 'localhost'), client, /No connection/],
      [secure, { caFile: client.caFile }, /./],
      [secure, { ...foreign, caFile: client.caFile }, /./],
      [secure, own, /permission denied/],
    ];
    await Promise.all(
      refused.map(async ([url, changes, reason]) => {
        await expect((await open([url], changes)).put('b', '1', { timeoutMs: 3_000 })).rejects.toThrow(reason);
      }),
    );
    expect(await (await open([secure], client)).get('b')).toBeUndefined();
  });

  test('a missing or invalid PEM file is named', async () => {
    const files = await certificates(generateKeys().privateKey, 'one');
    const other = await certificates(generateKeys().privateKey, 'other');
    for (const [key, path] of [
      ['caFile', `${files.caFile}.missing`],
      ['caFile', files.keyFile],
      ['keyFile', other.keyFile],
    ] as const) {
      await expect(open(['https://127.0.0.1:9'], { ...files, [key]: path })).rejects.toMatchObject({
        code: 'CONFIG_INVALID',
        message: expect.stringContaining(path),
      });
    }
  });

  test('a user needs only its prefix, and logs in past a member that hangs', async () => {
    const url = await etcdWith();
    await protect(url);
    const hanging = new FaultyProxy(url);
    await hanging.start();
    onTestFinished(() => hanging.stop());
    hanging.hang();
    await exercise(await open([url], USER));
    const store = await open([hanging.url, url], USER);
    await eventually(() => store.get('a', { timeoutMs: 3_000 }), 18_000);
    await expect((await open([url], { ...USER, prefix: 'other/' })).put('a', '1')).rejects.toThrow(/permission denied/);
  });

  test('a JWT is renewed when a change of users outdates it', async () => {
    const key = join(certificateFolder(), 'jwt');
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
    writeFileSync(key, privateKey.export({ type: 'pkcs1', format: 'pem' }));
    const url = await etcdWith(() => ['--auth-token', `jwt,priv-key=${key},sign-method=RS256,ttl=1h`]);
    await protect(url);
    const store = await open([url], USER);
    await exercise(store);
    const admin = new Etcd3({ hosts: url, auth: ROOT });
    onTestFinished(() => admin.close());
    await admin.auth.userAdd({ name: 'another', password: 'x' });
    await exercise(store);
    const { revision } = await store.put('b', '1');
    await admin.auth.userDelete({ name: 'another' });
    const watch = store.watch({ key: 'b' }, { fromRevision: revision, signal: AbortSignal.timeout(30_000) });
    expect((await watch[Symbol.asyncIterator]().next()).value).toMatchObject({ revision });
  });
});

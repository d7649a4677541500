import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { Mosquitto } from '../broker/bridge/mosquitto.ts';
import { connect } from '../broker/support/harness.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { lattice, run, type TestMesh } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';

/** The options of mosquitto_passwd for each user. */
const USERS = {
  admin: [],
  plug: ['-H', 'sha512'],
  'jörg m@example.org': ['-I', '20000'],
  'site/50%': [],
  unlisted: [],
};
const ACL = `topic read public/#

user admin
topic #

user plug
topic write tele/plug/#
topic read cmnd/+/POWER
topic deny tele/plug/key
pattern home/%u/#

user jörg m@example.org
topic read tele/#
topic readwrite living room/+
topic write literal/%u

user site/50%
topic write public/#

user plug
topic public/news
pattern write clients/%c
pattern deny home/%u/locked
pattern end
`;
const TOPICS = [
  ...[
    'tele/plug',
    'tele/plug/SENSOR',
    'tele/plug/key',
    'cmnd/plug/POWER',
    'public/news',
    'living room/lamp',
    'clients/id-1',
  ],
  ...['home/plug/a', 'home/plug/locked', 'home/admin/locked', 'home/unlisted', 'literal/jörg m@example.org', '$SYS/x'],
];
const loginOf = (username: string) => ({ username, password: `ü:${username}` });

/** Every user publishes to every topic; the result is what each user receives on `#`. */
async function deliveries(port: number, qos: 0 | 1 | 2): Promise<string[][]> {
  const clients = [];
  for (const [index, username] of Object.keys(USERS).entries()) {
    const will = { topic: 'forbidden/will', payload: Buffer.from('x'), qos, retain: false };
    const client = await connect(port, { ...loginOf(username), clientId: `id-${index}`, will });
    await client.mqtt.subscribeAsync(['#', 'forbidden/filter'], { qos });
    clients.push(client);
  }
  for (const [index, { mqtt }] of clients.entries()) {
    await Promise.all([...TOPICS, 'end'].map((topic) => mqtt.publishAsync(topic, `by ${index}`, { qos })));
  }
  for (const client of clients) {
    await eventually(() => expect(client.payloads('end')).toHaveLength(clients.length));
    await client.mqtt.endAsync();
  }
  return clients.map(({ received }) => received.map(({ topic, payload }) => `${topic} ${payload}`).sort());
}

describeWithPeers('moving from Mosquitto', ['mosquitto'], () => {
  let mesh: TestMesh;
  const file = (name: string): string => join(mesh.dataDir, name);
  const command = (...args: string[]) => lattice(...args, '--data', mesh.dataDir);
  async function json(...args: string[]) {
    const { code, stdout, stderr } = await command(...args, '--json');
    expect(code, stderr).toBe(0);
    return JSON.parse(stdout);
  }

  beforeAll(async () => {
    mesh = await TestNode.start();
    writeFileSync(file('acl'), ACL);
    writeFileSync(file('passwd'), '');
    for (const [username, options] of Object.entries({ ...USERS, reader: [] })) {
      const result = await run('mosquitto_passwd', [
        ...options,
        '-b',
        file('passwd'),
        username,
        loginOf(username).password,
      ]);
      expect(result.code, result.stderr).toBe(0);
    }
  });
  afterAll(() => mesh?.destroy());

  it('imports nothing in a dry run or when a name is taken', async () => {
    expect(await command('user', 'import', file('passwd'))).toMatchObject({
      code: 4,
      stderr: expect.stringContaining('reader'),
    });
    expect((await json('user', 'import', file('passwd'), '--skip-existing', '--dry-run')).users).toHaveLength(5);
    expect(await json('user', 'list')).toHaveLength(2);
  });

  it('delivers the same messages as Mosquitto with the same files', async () => {
    const { skipped, warnings } = await json('user', 'import', file('passwd'), '--acl', file('acl'), '--skip-existing');
    expect(skipped).toEqual(['reader']);
    expect(warnings.join()).toContain('allowAnonymous: true');
    // Limit Mosquitto's queue: with an unlimited one, version 2.0.11 closes the connection after a forbidden publish.
    const mosquitto = await Mosquitto.start([
      'max_queued_messages 1000',
      `password_file ${file('passwd')}`,
      `acl_file ${file('acl')}`,
    ]);
    const expected = await deliveries(mosquitto.port, 1);
    expect(expected[2]).toContain('tele/plug/SENSOR by 1');
    for (const qos of [0, 1, 2] as const) expect(await deliveries(mesh.broker(0).port, qos)).toEqual(expected);
  });

  it('rejects wrong passwords, and imported users outside MQTT', async () => {
    for (const username of Object.keys(USERS)) {
      await expect(connect(mesh.broker(0).port, { username, password: 'wrong' })).rejects.toMatchObject({ code: 4 });
    }
    const headers = { authorization: basicAuthHeader('admin', loginOf('admin').password) };
    const { store, gateways, console: page } = mesh.endpoints;
    for (const url of [
      `${store.url}/query?q=SHOW+DATABASES`,
      `${gateways[0]?.http}/metrics`,
      new URL('/api/mesh', page),
    ]) {
      expect((await fetch(url, { headers })).status).toBe(401);
    }
    await json('user', 'remove', 'site/50%', '--yes');
    await expect(connect(mesh.broker(0).port, loginOf('site/50%'))).rejects.toMatchObject({ code: 4 });
  });

  it.each(['user', 'device'])('changes the ACL of a connected %s', async (kind) => {
    const { username, password } = await json(kind, 'add', `a-${kind}`, '--publish', 'x/#', '--subscribe', 'x/old');
    const client = await connect(mesh.broker(0).port, { username, password });
    await client.mqtt.subscribeAsync('#');
    const { acl } = await json(kind, 'acl', username, '--revoke', 'x/old', '--subscribe', 'x/new');
    expect(acl).toEqual({ publish: ['x/#'], subscribe: ['x/new'], deny: [] });
    for (const topic of ['x/old', 'x/new']) await client.mqtt.publishAsync(topic, topic, { qos: 1 });
    await eventually(() => expect(client.payloads()).toEqual(['x/new']));
    expect(await command(kind, 'acl', username, '--deny', 'a#')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('"a#"'),
    });
  });
});

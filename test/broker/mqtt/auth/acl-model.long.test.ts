import type { IClientOptions } from 'mqtt';
import { expect, it } from 'vitest';
import { type Grants, hashPassword, mergeGrants } from '../../../../core/auth/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { SEED } from '../../../support/seed.ts';
import { firstOf } from '../../../support/tier.ts';
import { accountWriter } from '../../support/accounts.ts';
import { connect, credentials, startChain, type TestClient } from '../../support/harness.ts';

/* Checks random ACLs on two linked brokers against an independent model. */
const RUNS = Number(process.env['LATTICE_ACL_RUNS'] ?? 5);
const OWN = 'mesh/v1/home/ann';
const TOPICS = [
  'a',
  'a/x',
  'a/ann',
  'a/id/x',
  'b/x',
  'b/ann/y',
  '/x',
  `${OWN}/extra`,
  `${OWN}/alert`,
  'mesh/v1/home/bob/extra',
  'mesh/v1/home/bob/alert',
];
const FILTERS = [
  'a',
  'a/#',
  'a/+',
  '+/x',
  '+/%u/#',
  'a/%c/#',
  'b/#',
  'mesh/#',
  'mesh/v1/+/+/extra',
  'mesh/v1/home/bob/#',
  'mesh/v1/home/+/alert',
];
/** A topic that everyone may read. The publisher sends it last, to mark the end of a batch. */
const BARRIER = 'barrier';
const ROLES = ['device', 'client', 'reader', 'operator', 'anonymous'] as const;
type Role = (typeof ROLES)[number];
type Access = 'publish' | 'subscribe';
type Rule = { allow?: string; deny?: string; access: Access | 'both'; roles?: Role[] };

function model(role: Role, rules: Rule[], grants: Grants, access: Access, topic: string): boolean {
  const matches = (filter: string): boolean => {
    const named = filter.replace('%u', role === 'anonymous' ? 'nobody' : 'ann').replace('%c', 'id');
    return new RegExp(`^${named.replaceAll('+', '[^/]*').replace('/#', '(/.*)?').replace('#', '.*')}$`).test(topic);
  };
  const own = role === 'anonymous' ? mergeGrants() : grants;
  const applying = rules.filter(
    (rule) => [access, 'both'].includes(rule.access) && (rule.roles ?? ROLES).includes(role),
  );
  if (topic.startsWith('lattice/') || [...own.deny, ...applying.flatMap(({ deny }) => deny ?? [])].some(matches))
    return false;
  const isControl = /\/(alert|health|deadletter)$/.test(topic);
  if (role === 'operator' || (role === 'reader' && access === 'subscribe')) return true;
  if (role === 'device' && topic.startsWith(OWN) && (access === 'subscribe' || !isControl)) return true;
  return [...own[access], ...applying.flatMap(({ allow }) => allow ?? [])]
    .filter(
      (filter) => !isControl || (access === 'publish' ? filter.endsWith('/alert') : filter.startsWith('mesh/v1/')),
    )
    .some(matches);
}

const topicsOf = ({ received }: TestClient, label: string): string[] =>
  received
    .filter(({ topic, payload }) => payload === label && topic !== BARRIER)
    .map(({ topic }) => topic)
    .sort();

async function batchOf(client: TestClient, label: string): Promise<string[]> {
  await eventually(() => expect(client.payloads(BARRIER)).toContain(label));
  return topicsOf(client, label);
}

async function setUp(seed: number) {
  const random = seededRandom(seed);
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
  const some = (items: string[], max: number): string[] =>
    Array.from({ length: random.below(max + 1) }, () => pick(items));
  const role = ROLES[seed % ROLES.length] as Role;
  const rules: Rule[] = [
    ...some([...FILTERS, '#'], 4).map((allow) => ({ allow })),
    ...some(FILTERS, 2).map((deny) => ({ deny })),
  ].map((rule) => ({
    ...rule,
    access: pick(['publish', 'subscribe', 'both'] as const),
    roles: [pick([role, role, pick(ROLES)])],
  }));
  rules.push({ allow: BARRIER, access: 'both' });
  // The operator that drives the test must stay unrestricted.
  const acl = rules.map((rule) => (rule.roles?.includes('operator') ? { ...rule, users: ['ann'] } : rule));
  const brokers = await startChain(2, { allowAnonymous: true, acl, hotPath: seed % 3 > 0 });
  const ports = brokers.map(({ port }) => port);
  const [write, operator] = [await accountWriter(...ports), await connect(pick(ports))];
  const { password } = credentials('device', 'ann');
  const account = role === 'device' || role === 'anonymous' ? {} : { role, passwordHash: await hashPassword(password) };
  const login =
    role === 'anonymous'
      ? { username: undefined as never, password: undefined as never }
      : { username: 'ann', password };
  let grants = mergeGrants();
  const may = (access: Access, topic: string): boolean => model(role, rules, grants, access, topic);
  const world = {
    pick,
    ports,
    operator,
    may,
    role,
    allowed: (access: Access) => TOPICS.filter((topic) => may(access, topic)).sort(),
    join: (options: IClientOptions = {}, port = pick(ports)) => connect(port, { ...login, clientId: 'id', ...options }),
    async regrant() {
      grants = { publish: some([...FILTERS, '#'], 4), subscribe: some([...FILTERS, '#'], 4), deny: some(FILTERS, 1) };
      await write('ann', { ...account, acl: grants });
    },
    async publishAll(label: string, qos: 0 | 1 | 2, retain = false) {
      await Promise.all([...TOPICS, BARRIER].map((topic) => operator.mqtt.publishAsync(topic, label, { qos, retain })));
    },
    /** Subscribes, and returns once every broker routes to the client. */
    async subscribe(client: TestClient, filter: string) {
      await client.mqtt.subscribeAsync(filter, { qos: 2 });
      for (const port of ports) {
        const probe = await connect(port);
        await eventually(async () => {
          await probe.mqtt.publishAsync(BARRIER, `from ${port}`, { qos: 1 });
          expect(client.payloads(BARRIER)).toContain(`from ${port}`);
        });
      }
    },
  };
  await world.regrant();
  return world;
}

const seeds = Array.from({ length: RUNS }, (_, run) => SEED + run);

it.each(firstOf(seeds))('delivers exactly the readable retained, live and queued messages (seed %i)', async (seed) => {
  const { pick, ports, may, allowed, join, regrant, publishAll, subscribe } = await setUp(seed);
  const port = pick(ports);
  const witness = await connect(port);
  await subscribe(witness, '#');
  await publishAll('retained', 1, true);
  await batchOf(witness, 'retained');
  const client = await join({ clean: pick([true, false]) }, port);
  await subscribe(client, '#');
  expect(topicsOf(client, 'retained')).toEqual(allowed('subscribe'));
  expect(client.received.filter(({ topic }) => !may('subscribe', topic))).toEqual([]);
  for (const qos of [1, 0, 2] as const) {
    await regrant();
    await publishAll(`live ${qos}`, qos);
    expect(await batchOf(client, `live ${qos}`)).toEqual(allowed('subscribe'));
  }
  expect([...client.received, ...witness.received].filter(({ topic }) => topic.startsWith('lattice/'))).toEqual([]);
  await client.mqtt.endAsync();

  const persistent = await join({ clean: false }, port);
  await subscribe(persistent, '#');
  await persistent.mqtt.endAsync();
  await publishAll('queued', pick([1, 2] as const));
  await batchOf(witness, 'queued');
  const queued = allowed('subscribe');
  await regrant();
  expect(await batchOf(await join({ clean: false }), 'queued')).toEqual(
    queued.filter((topic) => may('subscribe', topic)),
  );
});

it.each(firstOf(seeds))('accepts exactly the allowed publishes and wills (seed %i)', async (seed) => {
  const { pick, ports, operator, may, allowed, join, regrant, subscribe } = await setUp(seed);
  await subscribe(operator, '#');
  const port = pick(ports);
  const endBatch = async (label: string): Promise<string[]> => {
    await (await join({}, port)).mqtt.publishAsync(BARRIER, label, { qos: 1 });
    return batchOf(operator, label);
  };
  for (const topic of TOPICS) {
    const { mqtt } = await join({}, port);
    const closed = new Promise<void>((resolve) => mqtt.once('close', resolve));
    await Promise.race([
      closed,
      mqtt.publishAsync(topic, 'sent', { qos: pick([1, 2] as const), retain: pick([true, false]) }),
    ]);
  }
  expect(await endBatch('sent')).toEqual(allowed('publish'));

  const fired: string[] = [];
  for (const topic of TOPICS) {
    const will = { topic, payload: Buffer.from('will'), qos: 1, retain: false } as const;
    if (!may('publish', topic)) {
      await expect(join({ will }, port), topic).rejects.toMatchObject({ code: 5 });
      continue;
    }
    await join({ will }, port);
    await regrant();
    if (may('publish', topic)) fired.push(topic);
    // A takeover fires the will before the next ACL change.
    await join({}, port);
  }
  expect(await endBatch('will')).toEqual(fired.sort());
});

it.each(firstOf(seeds))('admits a shared subscriber only if it may read all of its share (seed %i)', async (seed) => {
  const { role, may, join, publishAll, subscribe } = await setUp(seed);
  const client = await join();
  const expected: string[] = [];
  for (const filter of [...TOPICS, 'a/#', 'b/#']) {
    const topics = TOPICS.filter((topic) => (filter.endsWith('#') ? topic[0] === filter[0] : topic === filter));
    const isGranted = await client.mqtt.subscribeAsync(`$share/g/${filter}`, { qos: 1 }).then(
      () => true,
      () => false,
    );
    if (isGranted) expected.push(...topics);
    else if (role !== 'reader' && !filter.endsWith('#')) expect(may('subscribe', filter), filter).toBe(false);
  }
  expect(expected.filter((topic) => !may('subscribe', topic))).toEqual([]);
  await subscribe(client, `$share/g/${BARRIER}`);
  await publishAll('shared', 1);
  expect(await batchOf(client, 'shared')).toEqual(expected.sort());
});

import { expect, it } from 'vitest';
import { Permissions } from '../../../../broker/mqtt/auth/index.ts';
import {
  AccountDirectory,
  changedRecord,
  FACTS_ACCOUNT,
  type Scope,
  viewerClientId,
} from '../../../../core/auth/index.ts';
import { entityStateTopic, meshTopic, TOPIC_KINDS } from '../../../../core/protocol/index.ts';
import { OTHERS } from '../../../docs/reference/mqtt.ts';
import { eventually } from '../../../support/eventually.ts';
import { connect, itOfOneBroker, startBroker } from '../../support/harness.ts';
import { FACTS, GREENHOUSE, STAFF, scopeWriter } from '../../support/scopes.ts';

const kinds = (list: string): string[] => list.split(' ').map((kind) => `mesh/v1/{site}/{device}/${kind}`);
/**
 * Every topic family, by when a user with a scope may read it. `open`: always. `device`: if the device is in scope. `computed`: if the
 * inputs of the device's formulas are in scope too, as these messages include formula results. `refuse`: never.
 */
const RULES = {
  open: ['$SYS/lattice/brokers', '$SYS/lattice/missed', 'homeassistant/status'],
  device: kinds('state backfill availability meta gap removed'),
  computed: [
    ...kinds('decoded alert'),
    '$readings/{site}/{device}',
    'homeassistant/device/{id}/config',
    'homeassistant/{platform}/{id}/{metric}/config',
    'homeassistant/lattice/{id}/state',
    'homeassistant/lattice/{id}/availability',
  ],
  refuse: [
    ...kinds('cmd reply health linkgap access deadletter time now sync shadow/update/delta shadow/update/documents'),
    ...kinds('$secrets $secrets/get'),
    ...['get', 'update', 'set'].flatMap((verb) =>
      kinds(`shadow/${verb} shadow/${verb}/accepted shadow/${verb}/rejected`),
    ),
    ...['switches', 'receivers', 'key', 'broker', 'links/{peer}', 'streams/{to}', 'bridges/{id}'].map(
      (end) => `$SYS/lattice/${end}`,
    ),
    ...['broker/#', 'broker/connection/{client}/state', '{id}/new/clients', '{id}/disconnect/clients'].map(
      (end) => `$SYS/${end}`,
    ),
    ...['$share/{group}/{filter}', '$shard/{n}/{filter}', '$feed/request', '$feed/response'],
    ...[
      'lattice/alerts/{site}/{rule}',
      'lattice/v1/{site}/accounts/{name}',
      'lattice/v1/{site}/influxdb/{account}/{device}',
    ],
  ],
};
const FAMILIES = Object.entries(RULES).flatMap(([rule, families]) => families.map((family) => ({ rule, family })));
const state = (device: string): string => meshTopic('home', device, 'state');

function topicOf(family: string, device: string, site = 'home'): string {
  const id = entityStateTopic(site, device).split('/')[2];
  const values: Record<string, string | undefined> = { site, device, id, filter: state(device) };
  return family.replace(/\{(\w+)\}/g, (_, name) => values[name] ?? '0');
}

function policyOf(scope: Scope | undefined, facts: unknown = FACTS, grants: string[] = []) {
  const directory = new AccountDirectory([]);
  const acl = { publish: grants, subscribe: grants, deny: [] };
  const user = { role: 'staff', scope, acl, passwordHash: 'scrypt$', isRemoved: false, updatedMs: 1 } as const;
  directory.setRecord('sam', changedRecord('sam', undefined, user));
  directory.setRecord(FACTS_ACCOUNT, { role: 'client', isRemoved: true, updatedMs: 1, facts });
  return { site: 'home', acl: [], directory };
}
const SAM = { username: 'sam', role: 'staff' } as const;
const staff = (...given: Parameters<typeof policyOf>): Permissions => new Permissions(policyOf(...given), SAM, 'c');

it('has a rule for scopes for every topic family', () => {
  expect(Object.values(RULES).flat().sort()).toEqual([...kinds(TOPIC_KINDS.join(' ')), ...Object.keys(OTHERS)].sort());
});

it.each(FAMILIES)('applies the rule $rule to $family, whatever is granted', ({ rule, family }) => {
  const granted = staff(GREENHOUSE, FACTS, ['#', 'mesh/v1/#', '$readings/#', '$SYS/#']);
  const viewer = new Permissions(
    policyOf(GREENHOUSE),
    { username: 'console', role: 'console' },
    viewerClientId(SAM, '1'),
  );
  // `pump.vault` must stay hidden, although its Home Assistant id looks like that of a device matching the scope's `pump_*`.
  const devices = ['bench', 'hub.soil_1', 'pump_1', 'mixed', 'vault', 'pump.vault'];
  const expected = devices.slice(0, { open: 6, device: 4, computed: 3, refuse: 0 }[rule]);
  for (const user of [staff(GREENHOUSE), granted, viewer]) {
    expect(devices.filter((device) => user.mayRead(topicOf(family, device), '{}'))).toEqual(expected);
    for (const site of ['barn', 'home_pump'])
      expect(user.mayRead(topicOf(family, 'bench', site))).toBe(rule === 'open');
  }
  for (const facts of [null, { locations: 'damaged' }])
    expect(staff(GREENHOUSE, facts).mayRead(topicOf(family, 'pump_1'))).toBe(rule === 'open');
  const hidden = topicOf(family, 'vault');
  expect(granted.maySubscribe(hidden)).toBe(rule !== 'refuse');
  expect(granted.maySubscribe(topicOf(family, 'mixed'))).toBe(rule === 'open' || rule === 'device');
  expect(granted.mayPublish(hidden) || granted.mayClear(hidden)).toBe(family === 'homeassistant/status');

  const reader = new Permissions(policyOf(undefined), { username: 'rita', role: 'reader' }, 'c');
  for (const may of ['mayRead', 'maySubscribe', 'mayPublish', 'mayClear'] as const)
    expect(staff(undefined)[may](hidden)).toBe(reader[may](hidden));
});

it('hides the topics of other firmware, and follows a swap of names', () => {
  const user = staff(GREENHOUSE, {
    ...FACTS,
    renamed: [
      ['vault', 'bench'],
      ['bench', 'vault'],
    ],
  });
  const topics = [state('bench'), state('vault'), 'tele/bench/SENSOR', 'homeassistant/sensor/bench/config'];
  expect(topics.filter((topic) => user.mayRead(topic))).toEqual([state('vault')]);
  expect(user.mayRead('$readings/home/bench', '{"ts":1,"_original":"vault"}')).toBe(true);
  expect(user.mayRead('$readings/home/bench', '{"ts":1}')).toBe(false);
});

itOfOneBroker('filters retained, live and queued messages as devices move and the scope narrows', async () => {
  const { port } = await startBroker();
  const { setFacts, setScope } = await scopeWriter(port);
  await Promise.all([setFacts(FACTS), setScope(GREENHOUSE)]);
  const { mqtt } = await connect(port);
  const send = async (text: string, retain = false, qos: 0 | 1 = 1): Promise<void> => {
    await mqtt.publishAsync(state('mixed'), '{"gain":1}', { qos, retain });
    for (const device of ['vault', 'bench', 'pump_1'])
      await mqtt.publishAsync(state(device), `${text} ${device}`, { qos, retain });
  };
  const session = { ...STAFF, clientId: 'stored', clean: false };
  const stored = await connect(port, session);
  await stored.mqtt.subscribeAsync('#', { qos: 1 });
  await stored.mqtt.endAsync();
  await send('a', true);
  const live = await connect(port, STAFF);
  await live.mqtt.subscribeAsync('#', { qos: 1 });
  await send('b', false, 0);
  await send('c');
  await eventually(() => expect(live.payloads()).toHaveLength(6));
  await setFacts({ ...FACTS, locations: [] });
  await send('d');
  await eventually(() => expect(live.payloads()).toContain('d pump_1'));
  expect(live.payloads().sort().join()).toBe('a bench,a pump_1,b bench,b pump_1,c bench,c pump_1,d pump_1');

  await Promise.all([setScope({ locations: ['greenhouse'], devices: [] }), setFacts(FACTS)]);
  await eventually(() => expect(live.mqtt.connected).toBe(false));
  await send('e');
  const resumed = await connect(port, { ...session, protocolVersion: 5 });
  await eventually(() => expect(resumed.payloads()).toEqual(['a bench', 'c bench', 'e bench']));
  await expect(resumed.mqtt.subscribeAsync('lattice/alerts/#')).rejects.toMatchObject({
    packet: { properties: { reasonString: expect.stringContaining('limited to some devices') } },
  });
});

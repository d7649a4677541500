import { generate, type Packet } from 'mqtt-packet';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { sweep } from '../../../support/tier.ts';
import { startBroker } from '../../support/harness.ts';
import { connectPacket, PacketClient, publishPacket } from '../../support/packet-client.ts';
import { field, packet } from '../validation/bytes.ts';

const publish = (...properties: number[]): Buffer => packet(0x30, field('t'), properties.length, properties);
const subscribe = (filter: string, options: number, ...properties: number[]): Buffer =>
  packet(0x82, [0, 1], properties.length, properties, field(filter), options);
const connect = (...properties: number[]): Buffer =>
  packet(0x10, field('MQTT'), 5, 2, [0, 0], properties.length, properties, field('c'));

const INVALID: [name: string, bytes: Buffer, reasonCode: number][] = [
  ['no property length', packet(0x30, field('t')), 0x81],
  ['properties beyond the packet', packet(0x30, field('t'), 5, 1), 0x81],
  ['a padded property length', packet(0x30, field('t'), [0x80, 0]), 0x81],
  ['a padded remaining length', Buffer.of(0xc0, 0x80, 0), 0x81],
  ['an unknown property', publish(0x7f, 0), 0x81],
  ['a property of CONNECT', publish(0x21, 0, 1), 0x81],
  ['a truncated value', publish(0x02, 0, 0), 0x81],
  ['a user property without a value', publish(0x26, 0, 1, 65), 0x81],
  ['invalid UTF-8', publish(0x26, 0, 0, 0, 1, 0xff), 0x81],
  ['U+0000', publish(0x03, 0, 1, 0), 0x81],
  ['a repeated property', publish(0x01, 0, 0x01, 0), 0x82],
  ['payload format 2', publish(0x01, 2), 0x82],
  ['a wildcard response topic', publish(0x08, ...field('a/#')), 0x82],
  ['a subscription identifier in PUBLISH', publish(0x0b, 1), 0x82],
  ['alias 0', publish(0x23, 0, 0), 0x94],
  ['an alias above the maximum', publish(0x23, 0, 129), 0x94],
  ['an unknown alias', packet(0x30, field(''), 3, [0x23, 0, 1]), 0x82],
  ['neither topic nor alias', packet(0x30, field(''), 0), 0x82],
  ['subscription identifier 0', subscribe('t', 0, 0x0b, 0), 0x82],
  ['reserved options', subscribe('t', 0x40), 0x81],
  ['Retain Handling 3', subscribe('t', 0x30), 0x82],
  ['No Local on a share', subscribe('$share/g/t', 4), 0x82],
  ['an unknown reason code', packet(0x40, [0, 1], 1), 0x82],
  ['trailing bytes', packet(0x40, [0, 1], 0, 0, 0), 0x81],
  ['AUTH', packet(0xf0), 0x82],
  ['a second CONNECT', connect(), 0x82],
  ['a late session expiry', packet(0xe0, 0, 5, [0x11, 0, 0, 0, 1]), 0x82],
];

describe('invalid MQTT 5 packets', () => {
  it('get a DISCONNECT or CONNACK with the reason code', async () => {
    const { port } = await startBroker();
    for (const [name, bytes, reasonCode] of INVALID) {
      const client = await PacketClient.open(port);
      expect((await client.send(bytes).next('disconnect')).reasonCode, name).toBe(reasonCode);
      await client.next('closed');
    }
    for (const bytes of [connect(0x21, 0, 0), connect(0x27, 0, 0, 0, 0), connect(0x17, 2), connect(0x16, 0, 0)]) {
      expect((await new PacketClient(port).send(bytes).next('connack')).reasonCode).toBe(0x82);
    }
    expect((await new PacketClient(port).send(connect(0x23, 0, 1)).next('connack')).reasonCode).toBe(0x81);
  });

  it.each([4, 5] as const)(
    'from seeded mutations crash neither the broker nor a subscriber (level %i)',
    async (protocolVersion) => {
      const { port, log } = await startBroker({ allowAnonymous: true, acl: [{ allow: '#' }] });
      const random = seededRandom(process.env['LATTICE_TEST_SEED'] ?? 'mutations');
      const watcher = await (await PacketClient.open(port)).subscribe('t/#', { qos: 0 });
      const userProperties = { a: ['1', '2'] };
      const properties = {
        userProperties,
        responseTopic: 'r',
        correlationData: Buffer.of(1),
        messageExpiryInterval: 60,
      };
      const will = { topic: 't/w', payload: Buffer.of(1), properties: { ...properties, willDelayInterval: 1 } };
      const { username, password, ...anonymous } = connectPacket({
        protocolVersion,
        clientId: 'c',
        will,
        properties: { sessionExpiryInterval: 5, topicAliasMaximum: 1, maximumPacketSize: 99 },
      });
      const packets: Packet[] = [
        anonymous,
        publishPacket('t/a', 'x', { qos: 0, properties }),
        publishPacket('t/a', 'x', { properties: { ...properties, topicAlias: 1 } }),
        {
          cmd: 'subscribe',
          messageId: 2,
          subscriptions: [{ topic: 't/+', qos: 2 }],
          properties: { subscriptionIdentifier: 200 },
        },
        publishPacket('t/b', 'x', { qos: 2, retain: true, properties }),
        { cmd: 'pubrel', messageId: 1, properties: { reasonString: 'r' } },
        { cmd: 'puback', messageId: 9, reasonCode: 0x10 },
        { cmd: 'unsubscribe', messageId: 3, unsubscriptions: ['t/+'], properties: { userProperties } },
        { cmd: 'disconnect', reasonCode: 4, properties: { sessionExpiryInterval: 0 } },
      ];
      const valid = Buffer.concat(packets.map((each) => generate(each, { protocolVersion })));
      for (let run = 0; run < Number(process.env['LATTICE_MUTATIONS'] ?? sweep(60, 300)); run++) {
        const bytes = Buffer.from(valid);
        for (let left = random.below(3); left >= 0; left--)
          bytes[random.below(bytes.length)] = random.below(random.below(2) === 0 ? 44 : 256);
        const client = new PacketClient(port);
        // Discard the replies, which may be in any MQTT version.
        client.socket.removeAllListeners('data').resume().end(bytes);
        await client.next('closed');
      }
      await (await PacketClient.open(port)).publish('t/end', 'alive');
      while ((await watcher.message()).payload !== 'alive');
      expect(log.filter(({ level }) => (level as number) >= 50)).toEqual([]);
      expect(log.map(({ code }) => code)).toContain('PACKET_MALFORMED');
    },
  );
});

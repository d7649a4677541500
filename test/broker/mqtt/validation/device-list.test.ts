import * as fc from 'fast-check';
import { generate, type Packet, parser } from 'mqtt-packet';
import { expect, test } from 'vitest';
import { skippedBytes } from '../../../../broker/mqtt/validation/oversized.ts';
import { PacketScanner } from '../../../../broker/mqtt/validation/scanner.ts';

const TOPIC = 'zigbee2mqtt/bridge/devices';
const PING = generate({ cmd: 'pingreq' });
const listOf = (names: string[], description?: string) =>
  JSON.stringify(names.map((name) => ({ friendly_name: name, description })));
const publish = (payload: string, protocolVersion = 4, qos: 0 | 1 = 0, topic = TOPIC) =>
  generate({ cmd: 'publish', topic, payload, qos, messageId: 1, retain: true, dup: false }, { protocolVersion });

function scan(bytes: Buffer, chunkBytes: number, protocolVersion: 4 | 5 = 4): Buffer | string {
  const scanner = new PacketScanner({ packetBytesMax: 1_000, connectPacketBytesMax: 100 });
  scanner.feed(generate({ cmd: 'connect', clientId: 'a', protocolVersion }));
  scanner.interceptor = { take: () => false, chunkDone: () => true, isDeviceList: (topic) => topic === TOPIC };
  const all: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    const { runs, violation } = scanner.feed(bytes.subarray(at, at + chunkBytes));
    if (violation !== undefined) return violation.error.code;
    all.push(...runs);
  }
  return Buffer.concat(all);
}

test('shortens a list over the limit and no other, however it is split', async () => {
  const names = fc.array(fc.string({ unit: fc.constantFrom(...'ü"\\{}[,') }), { minLength: 2, maxLength: 10 });
  await fc.assert(
    fc.property(
      names,
      fc.integer({ min: 1, max: 9_000 }),
      fc.constantFrom(4, 5),
      fc.constantFrom(0, 1),
      (list, chunkBytes, version, qos) => {
        const around = (payload: string) =>
          Buffer.concat([PING, publish(payload, version, qos), publish(listOf(list, 'x'), version)]);
        expect(scan(around(listOf(list, 'x'.repeat(600))), chunkBytes, version)).toEqual(around(listOf(list)));
      },
    ),
    { seed: 1 },
  );
});

test.each([
  ['another topic', publish(listOf(['a', 'b'], 'x'.repeat(600)), 4, 0, 'other')],
  ['no list', publish('x'.repeat(2_000))],
  ['a truncated list', publish(listOf(['a', 'b'], 'x'.repeat(600)).slice(0, -9))],
  ['a list that is mostly brackets', publish(JSON.stringify(Array(4).fill({ x: Array(200).fill({}) })))],
  ['a list that stays too long', publish(listOf(Array(99).fill('a')))],
  ['a list of over eight times the limit', publish(listOf(Array(20).fill('a'), 'x'.repeat(600)))],
])('replaces %s by a stub, and reads on', (_, packet) => {
  for (const chunkBytes of [1, 100, 99_999]) {
    const packets: Packet[] = [];
    parser()
      .on('packet', (each) => packets.push(each))
      .parse(scan(Buffer.concat([packet, packet, PING]), chunkBytes) as Buffer);
    const read = packets.map((each) => (each.cmd === 'publish' ? skippedBytes(each.payload as Buffer) : each.cmd));
    expect(read).toEqual([packet.length, packet.length, 'pingreq']);
  }
});

test('buffers only the head of an oversized message, and refuses one whose topic exceeds that', () => {
  const scanner = new PacketScanner({ packetBytesMax: 100_000, connectPacketBytesMax: 100 });
  scanner.feed(generate({ cmd: 'connect', clientId: 'a' }));
  const picture = publish('x'.repeat(300_000), 4, 1, 'camera');
  for (let at = 0; at < picture.length; at += 1_000) {
    scanner.feed(picture.subarray(at, at + 1_000));
    expect(scanner.bufferedBytes).toBeLessThanOrEqual(8_192);
  }
  expect(scan(publish('x', 4, 0, 't'.repeat(2_000)), 100)).toBe('PACKET_TOO_LARGE');
});

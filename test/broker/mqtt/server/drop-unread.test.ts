import { PassThrough } from 'node:stream';
import { expect, it } from 'vitest';
import type { Connection } from '../../../../broker/mqtt/server/connection.ts';
import { dropUnread } from '../../../../broker/mqtt/server/packet-pump.ts';

const PUBREL = [0x62, 2, 0, 1];

it.each([
  ['an MQTT 3 DISCONNECT', [0xe0, 0], true],
  ['a DISCONNECT with reason 0', [0xe0, 2, 0, 0], true],
  ['a DISCONNECT that asks for the will', [0xe0, 1, 4], false],
  ['a payload that looks like a DISCONNECT', [0x30, 5, 0, 1, 0x74, 0xe0, 0], false],
])('tells whether the client left normally when the unread packets end with %s', (_, last, isNormal) => {
  const stream = new PassThrough();
  stream.push(Buffer.from([...PUBREL, ...last]));
  expect(dropUnread({ stream } as unknown as Connection)).toBe(isNormal);
  expect(stream.readableLength).toBe(0);
});

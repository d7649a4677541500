import pino from 'pino';
import { expect, test } from 'vitest';
import { packMessage, SYNC_BYTES_MAX, type SyncMessage } from '../../../../gateway/cluster/crdt/index.ts';
import type { Transport } from '../../../../gateway/cluster/transport/index.ts';
import { GatewayLink } from '../../../../gateway/devices/live-state/gateway-link.ts';
import { at, replicaNamed } from '../../cluster/crdt/replicas.ts';

type OnFrame = Parameters<Transport['onFrame']>[1];
type OnStream = Parameters<Transport['onStream']>[1];

/** A link whose other end is this test. */
function link() {
  const taken: SyncMessage[] = [];
  const refused: string[] = [];
  let onFrame: OnFrame = () => {};
  let onStream: OnStream = async () => {};
  const transport = {
    onFrame: (_channel: string, callback: OnFrame) => {
      onFrame = callback;
      return () => {};
    },
    onStream: (_channel: string, callback: OnStream) => {
      onStream = callback;
      return () => {};
    },
  } as unknown as Transport;
  new GatewayLink({
    transport,
    log: pino({ level: 'silent' }),
    onMessage: (_from, message) => taken.push(message),
    onRefused: (_from, reason) => refused.push(reason),
  }).start();
  return { taken, refused, onFrame, onStream };
}

function packed(): Buffer {
  const state = replicaNamed('a');
  for (let n = 0; n < 100; n++) state.write(at('=x', `doc ${n}`), n);
  return packMessage({ type: 'delta', delta: state.since(new Map()) }, 1_000_000) as Buffer;
}

test('a malformed message is refused and counted, and the next is accepted', () => {
  const { taken, refused, onFrame } = link();
  const message = packed();
  const broken = [Buffer.alloc(0), Buffer.of(7, 1, 2), message.subarray(0, message.length / 2), Buffer.from('garbage')];
  for (const bytes of broken) onFrame('b', bytes, undefined);
  expect(refused).toEqual(broken.map(() => 'invalid'));
  expect(taken).toEqual([]);
  onFrame('b', message, undefined);
  expect(taken).toHaveLength(1);
});

test('an oversized one is refused while it arrives, and counted', async () => {
  const { taken, refused, onStream } = link();
  const chunk = Buffer.alloc(SYNC_BYTES_MAX / 4);
  let chunks = 0;
  async function* endless(): AsyncGenerator<Buffer> {
    for (;;) {
      chunks++;
      yield chunk;
    }
  }
  await expect(onStream('b', Buffer.alloc(0), endless(), undefined)).rejects.toThrow();
  expect([refused, taken, chunks]).toEqual([['tooLarge'], [], 5]);
});

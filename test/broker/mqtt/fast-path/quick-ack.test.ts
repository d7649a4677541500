import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { startBroker } from '../../support/harness.ts';
import { PacketClient } from '../../support/packet-client.ts';

/** Whether Linux acknowledges the socket's data without delay. */
function isQuick(fd: number): boolean {
  const getsockopt = { arguments: ['i32', 'i32', 'i32', 'pointer', 'pointer'], return: 'i32' };
  const value = new Int32Array(1);
  const { functions } = process.getBuiltinModule('node:ffi').dlopen(null, { getsockopt });
  expect(functions.getsockopt(fd, 6, 12, value, Uint32Array.of(4))).toBe(0);
  return value[0] === 1;
}

it.runIf(process.platform === 'linux')(
  "sends the TCP acknowledgement of a publisher's lone PUBACK at once",
  async () => {
    const { port } = await startBroker({ hotPath: true });
    const client = await (await PacketClient.open(port)).subscribe('ping');
    const socket = process._getActiveHandles().find((each) => each.remotePort === client.socket.localPort);
    await client.publish('other', 'makes it a publisher');
    await (await PacketClient.open(port)).publish('ping', '1');
    const { messageId } = await client.message();
    // A prompt response puts the socket into the mode that delays acknowledgements.
    await client.expectIdle();
    const before = socket.bytesRead;
    client.send({ cmd: 'puback', messageId });
    while (socket.bytesRead === before) await setImmediate();
    expect(isQuick(socket._handle.fd)).toBe(true);
  },
);

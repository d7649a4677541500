import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, it, onTestFinished } from 'vitest';
import { type Channel, KeyPair } from '../../../core/hub/cipher.ts';
import * as noise from '../../../core/hub/noise.ts';
import { describeWithPeers } from '../../support/peers.ts';

const [own, hello, welcome] = [new KeyPair(), Buffer.from('hello'), Buffer.from('welcome')];

function startPeer() {
  const script = join(import.meta.dirname, 'noise-peer.py');
  const child = spawn('/usr/bin/python3', [script], { stdio: ['pipe', 'pipe', 'inherit'] });
  onTestFinished(() => void child.kill());
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (command: string, data: Buffer = Buffer.of(), counter = 0): Promise<Buffer> => {
    child.stdin.write(`${command} ${data.toString('hex')} ${counter}\n`);
    return Buffer.from((await lines.next()).value, 'hex');
  };
}

async function expectTransport(peer: ReturnType<typeof startPeer>, channel: Channel): Promise<void> {
  for (const bytes of [0, 1, 65_518, 65_519, 65_520, 200_000]) {
    // The message counter skips values on purpose, as it does when requests are lost.
    const [plain, counter] = [randomBytes(bytes), bytes * 20_000];
    expect(plain.equals(await peer('decrypt', channel.encrypt(counter, plain), counter))).toBe(true);
    expect(plain.equals(channel.decrypt(counter, await peer('encrypt', plain, counter)))).toBe(true);
  }
}

describeWithPeers('with dissononce', ['/usr/lib/python3/dist-packages/dissononce'], () => {
  it('initiates', async () => {
    const peer = startPeer();
    const { message, finish } = noise.initiate(own, await peer('start'), hello);
    expect(await peer('read', message)).toEqual(hello);
    const { plain, channel } = finish(await peer('write', welcome));
    expect(plain).toEqual(welcome);
    await expectTransport(peer, channel);
  });

  it('responds', async () => {
    const peer = startPeer();
    const publicKey = await peer('start', own.publicKey);
    const accepted = noise.accept(own, await peer('write', hello));
    expect(accepted).toMatchObject({ publicKey, payload: hello });
    const { response, channel } = accepted.respond(welcome);
    expect(await peer('read', response)).toEqual(welcome);
    await expectTransport(peer, channel);
  });
});

it('refuses a body whose messages are missing or reordered', () => {
  const { message, finish } = noise.initiate(new KeyPair(), own.publicKey, hello);
  const { response, channel } = noise.accept(own, message).respond(welcome);
  const body = finish(response).channel.encrypt(1, Buffer.alloc(140_000));
  const messageAt = (at: string) => body.subarray(Number(at) * 65_535).subarray(0, 65_535);
  const read = (order: string) => channel.decrypt(1, Buffer.concat([...order].map(messageAt)));
  expect(read('012')).toHaveLength(140_000);
  for (const order of ['', '0', '01', '02', '102']) expect(() => read(order)).toThrow();
});

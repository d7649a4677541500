import { expect, it, vi } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { KeyPair } from '../../../../core/hub/cipher.ts';
import { packSections, unpackResults } from '../../../../core/hub/envelope.ts';
import { greet, HEADER_BYTES, REQUEST, SESSION_GONE } from '../../../../core/hub/handshake.ts';
import type { Member } from '../../../../gateway/features/hub/members.ts';
import { Sessions } from '../../../../gateway/features/hub/sessions.ts';

const [hubKey, siteKey] = [new KeyPair(), new KeyPair()];
const get = (name: string): Member => ({ name, id: name, state: 'connected', invitedMs: 0, expiresMs: 0, quota: {} });

function hubNode() {
  const clock = new VirtualClock();
  const [deliver, onLimit] = [vi.fn(async () => []), vi.fn()];
  const sessions = new Sessions({
    // The site pinned the key from before a rotation.
    keys: [new KeyPair(), hubKey],
    members: { get, check: ({ hello }) => get(hello.name), enrol: vi.fn() },
    clock,
    deliver,
  });
  const post = (request: Buffer) =>
    sessions.respond(request.subarray(0, HEADER_BYTES), {
      bytes: request.length - HEADER_BYTES,
      read: async () => request.subarray(HEADER_BYTES),
      onLimit,
    });
  async function open(name = 'shop', node = 'n1') {
    const hello = greet(siteKey, hubKey.publicKey, { name, id: name, node });
    const { channel, plain } = hello.finish((await post(hello.request)) as Buffer);
    const request = (counter: number, bytes = 1) =>
      Buffer.concat([
        Buffer.of(REQUEST.sections),
        unpackResults(plain)[0] as Buffer,
        Buffer.of(0, 0, 0, counter),
        channel.encrypt(counter, packSections([{ kind: 1, body: Buffer.alloc(bytes) }])),
      ]);
    return { hello: hello.request, channel, request };
  }
  return { clock, deliver, onLimit, post, open };
}

it('delivers a request once, and only in the process that opened its session', async () => {
  const [hub, other] = [hubNode(), hubNode()];
  const { hello, request } = await hub.open();
  expect(await Promise.all([hub.post(request(2)), hub.post(request(2))])).toContain(SESSION_GONE);
  for (const each of [hub, other]) {
    await each.post(hello);
    for (const counter of [1, 2]) expect(await each.post(request(counter))).toBe(SESSION_GONE);
  }
  expect(hub.deliver).toHaveBeenCalledOnce();
  await expect(hub.post(request(9).subarray(0, -1))).rejects.toThrow();
  expect(await hub.post(request(3))).toBeInstanceOf(Buffer);
  await hub.post((await hub.open()).request(1));
  expect(await hub.post(request(4))).toBe(SESSION_GONE);
});

it('has a key for each session and direction, and binds a response to its request', async () => {
  const hub = hubNode();
  const [one, two] = [await hub.open(), await hub.open('shop', 'n2')];
  const sent = one.channel.encrypt(1, Buffer.of(0));
  expect(two.channel.encrypt(1, Buffer.of(0))).not.toEqual(sent);
  expect(() => one.channel.decrypt(1, sent)).toThrow();
  const response = (await hub.post(one.request(1))) as Buffer;
  expect(unpackResults(one.channel.decrypt(1, response))).toEqual([]);
  expect(() => one.channel.decrypt(2, response)).toThrow();
});

it("does not let a retry overtake the node's earlier request", async () => {
  const hub = hubNode();
  const { request } = await hub.open();
  hub.deliver.mockReturnValueOnce(new Promise(() => {}));
  void hub.post(request(1));
  expect(await hub.post(request(2))).toBe(429);
  expect(await hub.post((await hub.open('shop', 'n2')).request(1))).toBeInstanceOf(Buffer);
});

it("keeps the original's session when a copy is refused", async () => {
  const hub = hubNode();
  const { request } = await hub.open();
  await hub.post(request(1));
  hub.deliver.mockResolvedValueOnce([new LatticeError('HUB_COPY', 'Refused.')] as never);
  await hub.post((await hub.open()).request(1));
  expect(await hub.post(request(2))).toBeInstanceOf(Buffer);
});

it.each([
  [1, 132],
  [3_000_000, 3],
])('limits a site with requests of %i bytes to a burst of %i, and no other site', async (bytes, burst) => {
  const hub = hubNode();
  const { request } = await hub.open();
  for (let counter = 1; counter <= burst + 1; counter++) await hub.post(request(counter, bytes));
  expect(hub.deliver.mock.calls.length).toBeLessThanOrEqual(burst);
  expect(hub.onLimit).toHaveBeenCalledWith('shop');
  expect(await hub.post((await hub.open('barn')).request(1))).toBeInstanceOf(Buffer);
  hub.clock.advance(1_000);
  expect(await hub.post(request(200))).toBeInstanceOf(Buffer);
});

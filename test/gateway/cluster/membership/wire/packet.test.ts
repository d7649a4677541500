import { createHmac } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import {
  type Content,
  decodeContent,
  encodeContent,
  membershipKey,
  openPacket,
  PACKET_BYTES_MAX,
  PacketSealer,
  type Refusal,
  Refusals,
  Replays,
} from '../../../../../gateway/cluster/membership/wire/index.ts';

const KEY = membershipKey('the key of the site home, for tests', 'home');
const name = fc.stringMatching(/^[A-Za-z0-9._-]{1,64}$/);

describe('a packet', () => {
  it('round-trips, each with its own counter', async () => {
    await fc.assert(
      fc.property(
        name,
        fc.oneof(name, fc.constant('')),
        fc.uint8Array({ minLength: 1, maxLength: 1_000 }),
        (from, to, body) => {
          const sealer = new PacketSealer(KEY, from, Buffer.alloc(8, 7));
          for (const counter of [0, 1]) {
            const opened = openPacket(KEY, sealer.seal(to, body));
            expect(opened).toEqual({ packet: { from, to, session: '07'.repeat(8), counter, body: Buffer.from(body) } });
          }
        },
      ),
    );
  });

  it('is refused with any bit changed, or any byte cut off', () => {
    const bytes = new PacketSealer(KEY, 'a').seal('b', Buffer.from('body'));
    for (let bit = 0; bit < 8 * bytes.length; bit++) {
      const changed = Buffer.from(bytes);
      changed[bit >> 3]! ^= 1 << (bit & 7);
      expect(openPacket(KEY, changed)).toHaveProperty('fault');
    }
    for (let length = 0; length < bytes.length; length++) {
      expect(openPacket(KEY, bytes.subarray(0, length))).toHaveProperty('fault');
    }
  });

  it('is refused when it is too long, of another site, or of another version', () => {
    const long = new PacketSealer(KEY, 'a').seal('b', Buffer.alloc(PACKET_BYTES_MAX));
    expect(openPacket(KEY, long)).toEqual({ fault: 'length' });
    const bytes = new PacketSealer(KEY, 'a').seal('b', Buffer.from('body'));
    const other = membershipKey('the key of the site home, for tests', 'elsewhere');
    expect(openPacket(other, bytes)).toEqual({ fault: 'tag', from: 'a' });
    bytes[3] = 2;
    expect(openPacket(KEY, bytes)).toEqual({ fault: 'version' });
  });

  it('is a packet or refused, whatever the bytes, with a good tag too', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (noise) => {
        const begun = Buffer.concat([Buffer.from('LSM\x01'), noise]);
        const tag = createHmac('sha256', KEY).update(begun).digest().subarray(0, 16);
        for (const bytes of [Buffer.from(noise), Buffer.concat([begun, tag])]) {
          const opened = openPacket(KEY, bytes);
          if ('packet' in opened) expect(opened.packet.from).toMatch(/^[A-Za-z0-9._-]{1,64}$/);
        }
      }),
    );
  });
});

describe('what a packet holds', () => {
  it.each<Content>([
    { kind: 'port', port: 4_711, isAsking: true },
    { kind: 'here', address: '[fe80::1]:7000', isAsking: false },
    { kind: 'here', address: 'gw-1.local:7000', isAsking: true },
    { kind: 'message', message: { type: 'ping', sequence: 3, incarnation: 0, updates: [] } },
  ])('round-trips: $kind', (content) => {
    expect(decodeContent(encodeContent(content))).toEqual(content);
  });

  it.each([
    ['port 0', [1, 0, 0]],
    ['a port beyond 16 bits', [1, 0, 0x80, 0x80, 4]],
    ['an address that is none', [2, 0, 3, 0x61, 0x20, 0x62]],
    ['an unknown kind', [3, 0]],
    ['something behind its end', [1, 0, 80, 0]],
    ['nothing', []],
  ])('is refused: %s', (_what, bytes) => {
    expect(() => decodeContent(Buffer.from(bytes))).toThrow(
      expect.objectContaining({ code: 'MEMBERSHIP_MESSAGE_INVALID' }),
    );
  });
});

describe('Replays', () => {
  it('accepts each counter once per sender and incarnation', () => {
    const replays = new Replays();
    expect(replays.take('a', 's1', 5)).toBe(true);
    expect(replays.take('a', 's1', 4)).toBe(true);
    expect(replays.take('a', 's1', 5)).toBe(false);
    expect(replays.take('a', 's2', 5)).toBe(true);
    expect(replays.take('b', 's1', 5)).toBe(true);
    expect(replays.take('a', 's1', 100)).toBe(true);
    expect(replays.take('a', 's1', 36)).toBe(false);
    expect(replays.take('a', 's1', 4)).toBe(false);
  });

  it('remembers the most recently seen incarnations', () => {
    const replays = new Replays();
    for (let life = 0; life < 8; life++) replays.take('a', `s${life}`, 0);
    expect(replays.take('a', 's0', 0)).toBe(false);
    replays.take('a', 's8', 0);
    expect(replays.take('a', 's0', 0)).toBe(false);
    expect(replays.take('a', 's1', 0)).toBe(true);
  });
});

describe('Refusals', () => {
  it('counts each, and reports an address and reason once a minute', () => {
    const clock = new VirtualClock();
    const told: Refusal[] = [];
    const refusals = new Refusals(clock, (refusal) => told.push(refusal));
    const forged = { reason: 'forged', detail: '', address: '10.0.0.9:1', claims: 'a' } as const;
    refusals.add(forged);
    refusals.add({ ...forged, address: '10.0.0.9:2' });
    refusals.add({ ...forged, reason: 'replayed' });
    expect(told).toHaveLength(2);
    clock.advance(60_001);
    refusals.add(forged);
    expect(told).toHaveLength(3);
    expect(refusals.counts).toMatchObject({ forged: 3, replayed: 1, malformed: 0 });
  });

  it('reports a limited number of addresses a minute, and counts the rest', () => {
    const told: Refusal[] = [];
    const refusals = new Refusals(new VirtualClock(), (refusal) => told.push(refusal));
    for (let each = 0; each < 1_000; each++) {
      refusals.add({ reason: 'forged', detail: '', address: `10.0.${each >> 8}.${each & 255}:1`, claims: undefined });
    }
    expect(told).toHaveLength(256);
    expect(refusals.counts.forged).toBe(1_000);
  });
});

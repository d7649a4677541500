import { createSecretKey } from 'node:crypto';
import { afterEach, describe, expect, it } from 'vitest';
import { encodeContent, membershipKey, PacketSealer } from '../../../../gateway/cluster/membership/wire/index.ts';
import { useFastClock } from '../../../support/fast-clock.ts';
import { SITE_KEY } from '../transport/gateways.ts';
import { MembershipSite, throwAt } from './site.ts';

useFastClock();

const GATEWAYS = ['a', 'b', 'c'];
/** Effectively disables probes, so that a slow machine causes no suspicion. */
const NO_PROBES = { probePeriodMs: 60_000 };
const sites: MembershipSite[] = [];

async function site(config: Record<string, unknown> = {}, names = GATEWAYS): Promise<MembershipSite> {
  const opened = new MembershipSite(config);
  sites.push(opened);
  for (const name of names) await opened.add(name);
  opened.agree();
  return opened;
}

function statesAt(of: MembershipSite, name: string): Record<string, string> {
  return Object.fromEntries(
    of
      .of(name)
      .members()
      .map(({ name, state }) => [name, state]),
  );
}

function areAllAlive(of: MembershipSite, name: string): boolean {
  return GATEWAYS.every((other) => statesAt(of, name)[other] === 'alive');
}

function hears(of: MembershipSite, name: string, of2: string): boolean {
  return of
    .of(name)
    .members()
    .some((member) => member.name === of2 && member.heardAgoMs !== undefined);
}

function probesOverUdp(of: MembershipSite, name: string): number {
  return of.of(name).status().counters['packetsReceived'] ?? 0;
}

describe('gateways that watch each other', () => {
  afterEach(async () => {
    await Promise.all(sites.splice(0).map((opened) => opened.stop()));
  });

  it('exchange ports, and probe by datagrams', async () => {
    const it = await site();
    await it.until(() => GATEWAYS.every((name) => probesOverUdp(it, name) > 3));
    await it.until(() => GATEWAYS.every((name) => areAllAlive(it, name)));
    expect(it.of('a').status()).toMatchObject({ found: [], refused: { forged: 0, malformed: 0 } });
    expect([...it.of('a').dead()]).toEqual([]);
  });

  it('detect a death by a refused port, and detect a return', async () => {
    const it = await site(NO_PROBES);
    await it.until(() => hears(it, 'a', 'c') && hears(it, 'b', 'c'));
    let changes = 0;
    it.of('a').onChange(() => {
      changes += 1;
    });
    await it.kill('c');
    await it.until(() => it.of('a').dead().has('c') && it.of('b').dead().has('c'));
    expect(changes).toBe(1);
    expect(it.told.some(({ fields }) => fields['to'] === 'dead' && fields['member'] === 'c')).toBe(true);
    await it.add('c');
    it.agree();
    await it.until(() => it.of('a').dead().size === 0 && it.of('b').dead().size === 0);
    expect(it.of('c').status().incarnation).toBeGreaterThan(0);
  });

  it('detect a graceful stop at once', async () => {
    const it = await site(NO_PROBES);
    await it.until(() => hears(it, 'a', 'c') && hears(it, 'b', 'c'));
    await it.leave('c');
    await it.until(() => it.of('a').dead().has('c') && it.of('b').dead().has('c'));
    expect(statesAt(it, 'a')['c']).toBe('left');
  });

  it('probe over their connections when datagrams are blocked', async () => {
    // Nothing listens on this UDP port.
    const peers = GATEWAYS.map((name) => ({ name, host: '127.0.0.1', port: 9 }));
    const it = await site({ peers });
    await it.until(() => GATEWAYS.every((name) => (it.of(name).status().counters['probesIndirect'] ?? 0) >= 3));
    await it.until(() => GATEWAYS.every((name) => areAllAlive(it, name)));
  });

  it('forget removed members', async () => {
    const it = await site(NO_PROBES);
    await it.until(() => hears(it, 'a', 'c'));
    await it.kill('c');
    await it.until(() => it.of('a').dead().has('c'));
    it.agree(['a', 'b']);
    expect([...it.of('a').dead()]).toEqual([]);
    expect(statesAt(it, 'a')).toEqual({ a: 'alive', b: 'alive' });
  });

  it('refuse and count forged, replayed, malformed, oversized, misdirected or unknown-sender packets, and report once', async () => {
    const it = await site(NO_PROBES);
    const port = it.of('a').port!;
    const gossip = { type: 'gossip', incarnation: 0 } as const;
    const dead = { name: 'b', incarnation: 3, state: 'dead', by: 'c' } as const;
    const key = membershipKey(SITE_KEY, 'home');
    const good = new PacketSealer(key, 'b').seal(
      'a',
      encodeContent({ kind: 'message', message: { ...gossip, updates: [] } }),
    );
    const claims = encodeContent({ kind: 'message', message: { ...gossip, updates: [dead] } });
    const torn = claims.subarray(0, claims.length - 1);
    const forger = new PacketSealer(createSecretKey(Buffer.alloc(32)), 'c');
    await throwAt(port, [
      forger.seal('a', claims),
      forger.seal('a', claims),
      ...[good, good],
      new PacketSealer(key, 'c').seal('a', torn),
      Buffer.alloc(1_201),
      Buffer.from('LSM'),
      new PacketSealer(key, 'c').seal('b', claims),
      new PacketSealer(key, 'mallory').seal('a', claims),
      new PacketSealer(membershipKey(SITE_KEY, 'other'), 'c').seal('a', claims),
    ]);
    const wanted = { forged: 3, replayed: 1, malformed: 2, oversized: 1, misdirected: 1, nobody: 1 };
    await it.until(() => {
      const refused = it.of('a').status().refused;
      return Object.entries(wanted).every(([reason, count]) => refused[reason] === count);
    });
    expect(statesAt(it, 'a')['b']).toBe('alive');
    expect(
      it
        .of('a')
        .members()
        .every(({ incarnation }) => incarnation < 3),
    ).toBe(true);
    const told = it.told.filter(({ fields }) => fields['code'] === 'MEMBERSHIP_PACKET_REFUSED');
    expect(told.map(({ fields }) => fields['reason']).toSorted()).toEqual(Object.keys(wanted).toSorted());
  });

  it('treat no sender as unknown until the members are known', async () => {
    const it = await site(NO_PROBES, []);
    const { port } = await it.add('a');
    const gossip = { type: 'gossip' as const, incarnation: 0, updates: [] };
    const packet = new PacketSealer(membershipKey(SITE_KEY, 'home'), 'b').seal(
      'a',
      encodeContent({ kind: 'message', message: gossip }),
    );
    await throwAt(port!, [packet, Buffer.from('LSM')]);
    await it.until(() => it.of('a').status().refused['malformed'] === 1);
    expect(it.of('a').status().refused['nobody']).toBe(0);
  });

  it('start and stop safely twice', async () => {
    const it = await site({}, ['a', 'b']);
    const { port } = it.of('a');
    await it.of('a').start();
    expect(it.of('a').port).toBe(port);
    await Promise.all([it.of('a').stop(), it.of('a').stop()]);
    await it.of('a').stop();
    await it.until(() => it.of('b').dead().has('a'));
  });
});

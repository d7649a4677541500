import { createSocket } from 'node:dgram';
import { networkInterfaces } from 'node:os';
import { afterEach, beforeAll, describe, expect, it } from 'vitest';
import { systemClock, VirtualClock } from '../../../../core/time/index.ts';
import { FoundGateways } from '../../../../gateway/cluster/membership/discovery/found.ts';
import { MdnsDiscovery } from '../../../../gateway/cluster/membership/discovery/mdns.ts';
import { MembershipSite } from './site.ts';

describe('FoundGateways', () => {
  const g4 = { name: 'g4', address: '10.0.0.4:7400', by: 'mdns' } as const;

  it('lists who was seen of late and is not agreed on', () => {
    const found = new FoundGateways();
    expect(found.note(g4, '10.0.0.4', 0)).toBe(true);
    expect(found.note({ ...g4, name: 'g5' }, '10.0.0.5', 100_000)).toBe(true);
    expect(found.list(new Set(['g5']), 100_000).map(({ name }) => name)).toEqual(['g4']);
    expect(found.list(new Set(), 200_000).map(({ name }) => name)).toEqual(['g5']);
  });

  it('takes the address that it was heard from for one that listens on all', () => {
    const found = new FoundGateways();
    found.note({ ...g4, address: '0.0.0.0:7400' }, '10.0.0.4', 0);
    found.note({ ...g4, name: 'g6', address: '[::]:7400' }, 'fe80::6', 0);
    expect(found.list(new Set(), 0).map(({ address }) => address)).toEqual(['10.0.0.4:7400', '[fe80::6]:7400']);
  });

  it.each([
    ['a name that is none', { ...g4, name: 'g 4' }],
    ['an address that is none', { ...g4, address: 'https://10.0.0.4' }],
    ['a terminal in an address', { ...g4, address: '\u001b[2J:1' }],
  ])('leaves out %s', (_what, seen) => {
    expect(new FoundGateways().note(seen, '10.0.0.4', 0)).toBe(false);
  });

  it('has a bound: those go first that were not seen for longest', () => {
    const found = new FoundGateways();
    for (let each = 0; each < 100; each++) found.note({ ...g4, name: `g${each}` }, '10.0.0.4', each);
    const listed = found.list(new Set(), 100);
    expect([listed.length, listed[0]?.name]).toEqual([64, 'g36']);
  });
});

describe('seeds', () => {
  let site: MembershipSite | undefined;
  afterEach(() => site?.stop());

  it('hear of a gateway that is not agreed on, and tell it of themselves; nobody is added by that', async () => {
    site = new MembershipSite();
    const a = await site.add('a');
    const port = a.port as number;
    const b = await site.add('b', { discovery: { seeds: [{ host: '127.0.0.1', port }] } });
    const found = (of: typeof a) => of.status().found.map(({ name, by }) => [name, by]);
    await site.until(() => found(a).length > 0 && found(b).length > 0);
    expect(found(a)).toEqual([['b', 'seed']]);
    expect(found(b)).toEqual([['a', 'seed']]);
    expect(a.members()).toEqual([]);
    site.agree();
    expect(found(a)).toEqual([]);
  });
});

/** Whether datagrams to a multicast group come back to this machine. */
async function hasMulticast(): Promise<boolean> {
  const socket = createSocket({ type: 'udp4', reuseAddr: true });
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const timer = systemClock.setTimer(500, () => resolve(false));
  socket.on('message', () => resolve(true));
  socket.on('error', () => resolve(false));
  socket.bind(0, () => {
    try {
      socket.addMembership('224.0.0.251');
      socket.send('?', socket.address().port, '224.0.0.251', (error) => error && resolve(false));
    } catch {
      resolve(false);
    }
  });
  const has = await promise;
  timer.cancel();
  socket.close();
  return has;
}

describe('multicast DNS', () => {
  let isPossible = false;
  const open: MdnsDiscovery[] = [];
  beforeAll(async () => {
    isPossible = await hasMulticast();
    if (!isPossible) {
      const names = Object.keys(networkInterfaces()).join(', ');
      process.stderr.write(`SKIPPED: no multicast comes back on this machine (${names}), so mDNS is not tested.\n`);
    }
  });
  afterEach(() => Promise.all(open.splice(0).map((discovery) => discovery.stop())));

  function discovery(name: string, onFound: (found: { name: string; address: string }) => void, site = 'home') {
    const address = `127.0.0.1:${7_000 + name.length}`;
    const made = new MdnsDiscovery({
      own: { site, name },
      address,
      clock: new VirtualClock(),
      onFound,
      onError: () => {},
    });
    open.push(made);
    made.start();
    return made;
  }

  it('lets gateways of a site find each other, whatever the length of their names', async ({ skip }) => {
    if (!isPossible) skip('needs a network interface with multicast');
    const long = 'gateway.of.a.name.that.is.longer.than.a.label.of.dns.may.be.1234';
    const seen = Promise.withResolvers<{ name: string; address: string }>();
    const others: string[] = [];
    discovery('a', (found) => (found.name === long ? seen.resolve(found) : others.push(found.name)));
    discovery('elsewhere', () => {}, 'other');
    discovery(long, () => {});
    expect(await seen.promise).toEqual({ name: long, address: '127.0.0.1:7064' });
    expect(others).toEqual([]);
  });

  it('stops safely twice', async ({ skip }) => {
    if (!isPossible) skip('needs a network interface with multicast');
    const it = discovery('a', () => {});
    await Promise.all([it.stop(), it.stop()]);
  });
});

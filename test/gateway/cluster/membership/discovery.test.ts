import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { FoundGateways } from '../../../../gateway/cluster/membership/discovery/found.ts';
import { canCreateNamespaces, Namespace } from '../../../support/namespaces.ts';
import { MembershipSite } from './site.ts';

describe('FoundGateways', () => {
  const g4 = { name: 'g4', address: '10.0.0.4:7400', by: 'mdns' } as const;

  it('lists recently seen non-members', () => {
    const found = new FoundGateways();
    expect(found.note(g4, '10.0.0.4', 0)).toBe(true);
    expect(found.note({ ...g4, name: 'g5' }, '10.0.0.5', 100_000)).toBe(true);
    expect(found.list(new Set(['g5']), 100_000).map(({ name }) => name)).toEqual(['g4']);
    expect(found.list(new Set(), 200_000).map(({ name }) => name)).toEqual(['g5']);
  });

  it('uses the source address for a wildcard listener', () => {
    const found = new FoundGateways();
    found.note({ ...g4, address: '0.0.0.0:7400' }, '10.0.0.4', 0);
    found.note({ ...g4, name: 'g6', address: '[::]:7400' }, 'fe80::6', 0);
    expect(found.list(new Set(), 0).map(({ address }) => address)).toEqual(['10.0.0.4:7400', '[fe80::6]:7400']);
  });

  it.each([
    ['a name that is none', { ...g4, name: 'g 4' }],
    ['an address that is none', { ...g4, address: 'https://10.0.0.4' }],
    ['a terminal in an address', { ...g4, address: '\u001b[2J:1' }],
  ])('omits %s', (_what, seen) => {
    expect(new FoundGateways().note(seen, '10.0.0.4', 0)).toBe(false);
  });

  it('evicts the least recently seen at its limit', () => {
    const found = new FoundGateways();
    for (let each = 0; each < 100; each++) found.note({ ...g4, name: `g${each}` }, '10.0.0.4', each);
    const listed = found.list(new Set(), 100);
    expect([listed.length, listed[0]?.name]).toEqual([64, 'g36']);
  });
});

describe('seeds', () => {
  let site: MembershipSite | undefined;
  afterEach(() => site?.stop());

  it('learn of a non-member gateway and announce themselves to it, without adding a member', async () => {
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

describe('multicast DNS', () => {
  it('finds the gateways of its own site, whatever the length of their names, and stops safely twice', async ({
    skip,
  }) => {
    if (!canCreateNamespaces()) skip('needs root and ip netns');
    const namespace = new Namespace();
    onTestFinished(() => namespace.destroy());
    const long = 'gateway.of.a.name.that.is.longer.than.a.label.of.dns.may.be.1234';
    const program = join(import.meta.dirname, 'mdns-gateway.ts');
    const gateways = namespace.start(process.execPath, program, 'home/a', 'other/elsewhere', `home/${long}`);
    await gateways.printed(long);
    expect(await gateways.stop()).toMatchObject({ code: 0, stdout: `${long} 127.0.0.1:7064\n` });
  });
});

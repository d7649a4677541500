import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { describeOnLan, soon, TEST_TIMEOUT_MS } from './lan.ts';
import { MovingSite } from './moving-site.ts';

describeOnLan('a Pi whose only node gets another address', () => {
  it('finds it, remembers it, and stops searching if its shadow says so', { timeout: TEST_TIMEOUT_MS }, async () => {
    const site = new MovingSite();
    const [node, pi] = [await site.machine(1), await site.machine(100)];
    const saves = (file: string, text: string) =>
      soon(async () => expect(readFileSync(join(pi.home, 'data', file), 'utf8')).toContain(text));
    await node.serve('--listen', '0.0.0.0');
    await site.provision(pi, node);
    await site.deliversTo(node);

    await site.move(node, 2);
    // The old address's next owner resets the connection, which spares the wait for the keepalive.
    site.lan.router.ip('address add 10.1.0.1/24 dev br0');
    pi.namespace.ip('neighbour flush all');
    await site.deliversTo(node);
    await saves('nodes.json', '10.1.0.2');

    await soon(() => node.shell('lattice shadow set pi discovery false'));
    await saves('settings.json', '"discovery":false');
    await site.reboot();
    await site.connectsTo(node);
    await node.node?.stop('SIGKILL');
    await soon(async () => expect(site.logged('no connection').length).toBeGreaterThan(4));
    expect(site.logged('searched for the site by mDNS')).toEqual([]);
  });
});

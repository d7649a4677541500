import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { consensusText, consensusWarnings } from '../../../../cli/views/cluster-table.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import type { Consensus } from '../../../../gateway/cluster/bootstrap/index.ts';
import { membershipConfigSchema, openMembership } from '../../../../gateway/cluster/membership/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { protect, strictEtcd, USER } from '../coordination/etcd-access.ts';
import { startEtcd } from '../coordination/etcd-server.ts';
import { open, SITE_KEY } from './open.ts';

describeWithPeers('gateways coordinated by etcd', ['etcd'], () => {
  it('have one leader, and another with a greater token once that one stops', async () => {
    const etcd = await startEtcd();
    const config = { driver: 'etcd', endpoints: [etcd.url] };
    const gateways = await Promise.all(['g1', 'g2'].map((name) => open(name, config, ['g1', 'g2'])));
    const tokens = new Map<string, number | undefined>();
    for (const [nth, gateway] of gateways.entries()) {
      gateway.onLeadership((token) => tokens.set(`g${nth + 1}`, token));
    }
    const leading = (): string[] => [...tokens].flatMap(([name, token]) => (token === undefined ? [] : [name]));
    await eventually(() => expect(leading()).toHaveLength(1));
    const [first = ''] = leading();
    const token = tokens.get(first) as number;
    expect(await gateways[1]?.status()).toMatchObject({ driver: 'etcd', leader: first });
    const [old, other] = (first === 'g1' ? gateways : gateways.toReversed()) as [Consensus, Consensus];
    await old.stop();
    await eventually(() => expect(leading()).toEqual([first === 'g1' ? 'g2' : 'g1']));
    expect(Math.max(...[...tokens.values()].map((each) => each ?? 0))).toBeGreaterThan(token);
    await other.stop();
    await etcd.stop();
  });

  it('report their members with the documented user, whatever etcd withholds, and while it is down', async () => {
    const etcd = await startEtcd(() => ['--bcrypt-cost', '4']);
    onTestFinished(() => etcd.stop());
    await protect(etcd.url);
    const strict = await strictEtcd(etcd.url);
    const start = async (name: string, url: string, login = USER): Promise<Consensus> => {
      const gateway = await open(name, { driver: 'etcd', endpoints: [url], ...login }, ['g1', 'g2']);
      onTestFinished(() => gateway.stop());
      return gateway;
    };
    const gateways = [await start('g1', strict.url), await start('g2', etcd.url)];
    const members = ['g1', 'g2'].map((name) => ({ name, address: expect.stringMatching(/^127.0.0.1:\d+$/) }));
    for (const gateway of gateways) {
      await expect.poll(() => gateway.status()).toMatchObject({ leader: expect.stringMatching(/^g[12]$/), members });
      const { revision } = await gateway.coordinator.put('a', '1');
      await expect.poll(async () => (await gateway.status()).revision).toBeGreaterThanOrEqual(revision);
      expect((await gateway.status()).term).toBeGreaterThan(0);
    }
    const denials = strict.denied.length;
    expect(await gateways[0]?.coordinator.status()).toMatchObject({ driver: 'etcd', members: [] });
    expect(strict.denied).toHaveLength(denials);

    const refused = await start('g3', etcd.url, { ...USER, password: 'wrong' });
    await expect
      .poll(async () => consensusWarnings([{ id: 'g3', agreement: await refused.status() }]))
      .toEqual([expect.stringMatching(/^g3 cannot use the KV store: .*authentication failed/)]);

    await gateways[0]?.stop();
    await etcd.kill();
    const down = await (gateways[1] as Consensus).status();
    expect(down).toMatchObject({ role: 'client', reason: expect.any(String), members });
    expect(consensusText([down])).toContain('NO LEADER');
    expect(consensusText([down])).not.toContain('voters online');
    await etcd.start();
    await expect.poll(() => gateways[1]?.status()).toMatchObject({ leader: 'g2' });
  });

  it('discover each other through etcd alone, also when one returns on another port', async () => {
    const etcd = await startEtcd();
    const names = ['g1', 'g2'];
    const start = async (name: string) => {
      const agreement = await open(name, { driver: 'etcd', endpoints: [etcd.url] }, names);
      const config = membershipConfigSchema.parse({});
      const own = { site: 'home', name };
      const deps = { clock: systemClock, random: seededRandom(name), log: pino({ level: 'silent' }) };
      return { agreement, membership: await openMembership({ config, own, siteKey: SITE_KEY, agreement, ...deps }) };
    };
    const stop = async ({ agreement, membership }: Awaited<ReturnType<typeof start>>): Promise<void> => {
      await membership.stop();
      await agreement.stop();
    };
    const [first, second] = [await start('g1'), await start('g2')];
    const sees = async (gateway: typeof first, other: string): Promise<void> => {
      const { members } = await gateway.agreement.status();
      expect(members.find(({ name }) => name === other)).toMatchObject({ isUp: true, address: expect.any(String) });
      const heard = gateway.membership.members().find(({ name }) => name === other);
      expect(heard).toMatchObject({ state: 'alive', heardAgoMs: expect.any(Number) });
    };
    await eventually(() => sees(first, 'g2'));
    await eventually(() => sees(second, 'g1'));
    await stop(second);
    await eventually(() => expect([...first.membership.dead()]).toEqual(['g2']));
    const again = await start('g2');
    await eventually(() => sees(first, 'g2'));
    expect([...first.membership.dead()]).toEqual([]);
    await stop(again);
    await stop(first);
    await etcd.stop();
  });
});

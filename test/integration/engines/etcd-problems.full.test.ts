import { expect, it, onTestFinished } from 'vitest';
import { preparedKey } from '../../../gateway/cluster/transactions/core/index.ts';
import { type EtcdServer, startEtcd } from '../../gateway/cluster/coordination/etcd-server.ts';
import { freePorts } from '../../support/free-port.ts';
import { startSite } from '../../support/in-process/index.ts';
import { patiently } from '../../support/patiently.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { WebhookReceiver } from '../../support/webhook.ts';
import { command, passWithEngine } from './site.ts';

async function startMembers(): Promise<EtcdServer[]> {
  const urls = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const cluster = `--initial-cluster=${urls.map((url, at) => `m${at}=${url}`)}`;
  const flags = urls.map((url, at) => [
    `--name=m${at}`,
    `--listen-peer-urls=${url}`,
    `--initial-advertise-peer-urls=${url}`,
    cluster,
  ]);
  const members = await Promise.all(flags.map((each) => startEtcd(() => each)));
  onTestFinished(async () => void (await Promise.all(members.map((each) => each.stop()))));
  return members;
}

describeWithPeers('a site on three members of etcd', ['etcd', 'etcdctl'], () => {
  it('reports a dead member and a transaction in doubt, but only while they last', async () => {
    const members = await startMembers();
    const [live, dead] = members as [EtcdServer, EtcdServer];
    const webhook = await WebhookReceiver.start();
    onTestFinished(() => webhook.stop());
    const site = await startSite({ args: ['--etcd', members.map(({ url }) => url).join()] });
    const { node } = site;
    await node.cli(`alert contact add owner --webhook ${webhook.url}`);
    await node.cli('site set --notify owner');
    await node.cli('kv put marker 1');
    const { stdout } = (await live.etcdctl('get', '', '--prefix', '--keys-only')) as { stdout: string };
    const key = `${/^(.*)marker$/m.exec(stdout)?.[1]}${preparedKey('t1')}`;
    const decision = { kind: 'two-phase', coordinator: 'north' };
    const prepared = {
      participants: ['north', 'home'],
      decision,
      decideWithinMs: 10_000,
      operations: [],
      lockedKeys: [],
    };
    await live.etcdctl('put', key, JSON.stringify(prepared));
    await dead.kill();
    await patiently(() => live.etcdctl('endpoint', 'health'));

    await passWithEngine(site, 40);
    await patiently(() => command(node, 'status'));
    await passWithEngine(site, 120);
    const texts = [
      `The etcd member ${new URL(dead.url).host} is down`,
      'Transaction t1 across north, home is still in doubt',
    ];
    const status = await command(node, 'status', 1);
    for (const text of texts) expect(status).toContain(text);
    expect(status.match(/COORDINATION_MEMBER_DOWN/g)).toHaveLength(1);
    await passWithEngine(site, 170);
    for (const text of texts) expect(JSON.stringify(webhook.notifications)).toContain(text);

    await live.etcdctl('del', key);
    await dead.start();
    await passWithEngine(site, 40);
    await patiently(() => command(node, 'status'));
  });
});

import { expect, it, onTestFinished } from 'vitest';
import { connectToBroker } from '../../../cli/clients/mqtt.ts';
import { startEtcd } from '../../gateway/cluster/coordination/etcd-server.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { patiently } from '../../support/patiently.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { command } from './site.ts';

describeWithPeers('a running node whose etcd is restored', ['etcd', 'etcdctl'], () => {
  it('reports the loss, alerts again, and keeps revocations and desired configuration', async () => {
    const [etcd, node] = await Promise.all([startEtcd(), TestNode.prepare()]);
    onTestFinished(() => node.destroy().then(() => etcd.stop()));
    await node.up('--etcd', etcd.url);
    const token = async (): Promise<number> =>
      Number(await command(node, 'lock job -- printenv LATTICE_FENCING_TOKEN'));
    const { password } = JSON.parse(await command(node, 'user add ada --json'));
    const logIn = () => connectToBroker({ ...node.endpoints, username: 'ada', password }, node.broker(0));
    await (await logIn()).endAsync();
    const restore = await etcd.snapshot();
    await command(node, 'user remove ada --yes');
    await command(node, 'alert add lost --when temperature>20');
    await command(node, 'shadow set pi intervalMs 1000');
    const lostToken = await token();

    await restore();
    const report = /COORDINATION_ROLLED_BACK.*etcd went back.*lattice\/alerts/;
    await patiently(async () => expect(await command(node, 'status', 1)).toMatch(report));
    expect(await patiently(token)).toBeGreaterThan(lostToken);
    await command(node, 'alert add hot --when temperature>30');
    await command(node, 'pub mesh/v1/home/oven/state {"temperature":40}');
    await patiently(async () => expect(await command(node, 'alert list')).toMatch(/hot.*firing/is));
    expect(await command(node, 'alert list')).not.toContain('lost');
    await expect(logIn()).rejects.toMatchObject({ code: 'AUTH_FAILED' });
    expect(await command(node, 'doctor', 1)).toMatch(report);
    await command(node, 'gap ack damage');
    await patiently(() => command(node, 'status'));
    await command(node, 'shadow set pi publishIntervalMs 2000');
    expect(JSON.parse(await command(node, 'shadow get pi --json')).state.desired).toEqual({
      intervalMs: 1000,
      publishIntervalMs: 2000,
    });
  });
});

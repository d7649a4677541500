import { afterAll, beforeAll } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { etcdDriverSchema, openEtcdCoordinator } from '../../../../gateway/cluster/coordination/index.ts';
import { coordinatorContract } from '../../../contract/coordinator.ts';
import { recipesContract } from '../../../contract/recipes.ts';
import { rollbackContract } from '../../../contract/rollback.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { etcdCluster } from './etcd-cluster.ts';
import { type EtcdServer, startEtcd } from './etcd-server.ts';

describeWithPeers('with etcd', ['etcd'], () => {
  coordinatorContract('etcd driver, etcd', etcdCluster);
  recipesContract('etcd driver, etcd [full]', etcdCluster);
});

describeWithPeers('with etcd and its snapshots', ['etcd', 'etcdctl'], () => {
  let etcd: EtcdServer;
  beforeAll(async () => {
    etcd = await startEtcd();
  });
  afterAll(() => etcd?.stop());
  const config = (site: string) =>
    etcdDriverSchema.parse({ driver: 'etcd', endpoints: [etcd.url], prefix: `${site}/` });

  rollbackContract('etcd', () => ({
    config,
    connect: (site) => openEtcdCoordinator(config(site), { clock: systemClock, random: seededRandom(site) }),
    snapshot: () => etcd.snapshot(),
    erase: async (site) => void (await etcd.etcdctl('del', '--prefix', `${site}/`)),
  }));
});

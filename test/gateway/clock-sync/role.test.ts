import { expect, it } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { type Role, RoleWatch } from '../../../gateway/clock-sync/role.ts';
import type { Consensus } from '../../../gateway/cluster/bootstrap/index.ts';

it('steps down when it loses the coordinator, and keeps its peer list', async () => {
  let tell: (token: number | undefined) => void = () => {};
  let isAway = false;
  const members = [{ name: 'b', role: 'voter', address: '127.0.0.1:9' }];
  const agreement = {
    status: async () => (isAway ? Promise.reject(new Error('away')) : { driver: 'etcd', term: 7, members }),
    onLeadership(listener: typeof tell) {
      tell = listener;
      return () => {};
    },
    onMembers(listener: (names: string[]) => void) {
      listener(['a', 'b']);
      return () => {};
    },
  } as unknown as Consensus;
  const roles: Role[] = [];
  const watch = new RoleWatch(agreement, 'a', new VirtualClock(), (role) => roles.push(role));
  watch.start();
  const turns = async (): Promise<void> => {
    for (let turn = 0; turn < 10; turn++) await Promise.resolve();
  };
  tell(3);
  await turns();
  const peers = [{ name: 'b', host: '127.0.0.1', port: 9 }];
  expect(roles.at(-1)).toEqual({ term: 3, isMaster: true, leader: 'a', members: ['a', 'b'], peers });
  isAway = true;
  tell(undefined);
  await turns();
  expect(roles.at(-1)).toEqual({ term: 3, isMaster: false, leader: undefined, members: ['a', 'b'], peers });
  watch.stop();
});

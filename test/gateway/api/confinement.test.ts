import { expect, it, onTestFinished } from 'vitest';
import { Quotas } from '../../../core/base/structures/index.ts';
import { Confinement } from '../../../gateway/api/coordination/confinement.ts';
import { RaftSite } from '../../support/raft-site.ts';

it('gives an account 1,000 leases, and counts the refusal of another', async () => {
  const site = await RaftSite.start(1);
  onTestFinished(() => site.stop());
  const [{ coordinator }, quotas] = [await site.leader(), new Quotas()];
  const confined = new Confinement(coordinator, quotas);
  const grant = (username: string) =>
    confined.owned({ username, role: 'reader', prefixes: ['a/'] }, {}, () => coordinator.grantLease(3_600_000));
  for (let batch = 0; batch < 9; batch++) {
    const keys = Array.from({ length: 111 }, (_, at) => `lattice/lease-owners/ann/${batch}-${at}`);
    await coordinator.transaction({
      compare: [],
      success: keys.map((key) => ({ op: 'put', key, value: '' })),
      failure: [],
    });
  }
  const last = await grant('ann');
  await expect(grant('ann')).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' });
  expect(quotas.refusals()).toEqual([{ limit: 'leases of an account', account: 'ann', count: 1 }]);
  await grant('anne');
  await coordinator.revokeLease(last.id);
  await grant('ann');
});

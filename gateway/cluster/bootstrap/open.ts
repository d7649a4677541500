import { openEtcdCoordinator } from '../coordination/index.ts';
import type { AgreementConfig } from './config.ts';
import { EtcdAgreement } from './etcd-agreement.ts';
import { seedEtcd } from './etcd-seed.ts';
import { RaftAgreement } from './raft-agreement.ts';
import type { Agreement, AgreementOptions } from './types.ts';

/** Starts consensus with the configured driver. */
export async function openAgreement(config: AgreementConfig, options: AgreementOptions): Promise<Agreement> {
  if (config.driver === 'raft') {
    const agreement = new RaftAgreement(config, options);
    await agreement.start();
    return agreement;
  }
  const { clock, random } = options;
  const etcd = await openEtcdCoordinator(config, { clock, random });
  await seedEtcd(etcd, options).catch(async (error: unknown) => {
    await etcd.close();
    throw error;
  });
  const agreement = new EtcdAgreement(etcd, config, options);
  await agreement.start();
  return agreement;
}

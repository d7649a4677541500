import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../core/base/errors/index.ts';
import { OnDemandTimer } from '../../../core/base/time/index.ts';
import { PROXIES_ACCOUNT } from '../../../core/net/http/index.ts';
import { changeAccount } from '../../admin/index.ts';
import { brokersOf } from '../../config.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';

const DELAY_MS = 1_000;

const NEEDS = ['authenticator', 'cluster', 'settings'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Sends the site's trusted proxies to the brokers. Only the leader writes, since another gateway's settings may be outdated. */
export const trustedProxies = defineFeature({ name: 'trusted-proxies', needs: NEEDS, start });

function start({ config, clock, log, settings, cluster, authenticator: { directory } }: Given): Running {
  let isLeader = false;
  const isDue = (): boolean =>
    isLeader &&
    settings.state === 'current' &&
    !isDeepStrictEqual(settings.current.trustedProxies, directory.records.get(PROXIES_ACCOUNT)?.['proxies'] ?? []);
  const update = (): void => void (isDue() && timer.arm());
  const timer: OnDemandTimer = new OnDemandTimer(clock, DELAY_MS, async () => {
    if (!isDue()) return;
    const updatedMs = Math.max(Math.round(clock.wallMs()), directory.updatedMs(PROXIES_ACCOUNT) + 1);
    const proxies = settings.current.trustedProxies;
    const record = { role: 'client' as const, isRemoved: true, revocations: [], updatedMs, proxies };
    await changeAccount({ ...config, brokers: brokersOf(config.broker) }, PROXIES_ACCOUNT, record).catch((error) =>
      log.warn({ reason: messageOf(error) }, 'could not send the trusted proxies to the brokers; retrying'),
    );
    update();
  });
  settings.onRecord(update);
  directory.onChange((name) => name === PROXIES_ACCOUNT && update());
  cluster.agreement.onLeadership((token) => {
    isLeader = token !== undefined;
    update();
  });
  return { stop: () => timer.cancel() };
}

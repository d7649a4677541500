import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { POLLING } from '../../../core/operations/adding.ts';
import { adminAccess, router } from '../../api/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import type { PollingService } from './service.ts';

const PREVIEWS_MAX = 4;

const NEEDS = [
  'admin',
  'authenticator',
  'broker',
  'cluster',
  'decoding',
  'devices',
  'requestAudit',
  'switches',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Reads Modbus and HTTP devices. The code for that is loaded once an account has polling settings. */
export const polling = defineFeature({ name: 'polling', needs: NEEDS, start });

function start(site: Given): Running {
  const { config, clock, log, cluster, broker, devices, decoding, authenticator } = site;
  const accounts = authenticator.directory;
  let service: PollingService | undefined;
  let isRequested = false;
  let isStopped = false;
  const load = async (): Promise<void> => {
    const { PollingService } = await import('./service.ts');
    if (isStopped || service !== undefined) return;
    service = new PollingService({
      site: config.site,
      gateway: config.id,
      siteKey: config.siteKey,
      timeZone: () => decoding.timeZone,
      connector: broker.connector,
      clock,
      transport: cluster.agreement.transport,
      accounts,
      // The automations' separate broker connection (`switches`) counts too. Polling thus continues, and automations can still control
      // polled switches, while the broker refuses the gateway's main connection.
      isBrokerUp: () => broker.client.isUp || site.switches()?.isConnected() === true,
      nameOf: devices.nameOf,
      latestOf: (account) => {
        const { metrics = {}, settings, meta } = devices.entry(devices.nameOf(account)) ?? {};
        const own = Object.entries(metrics).filter(([metric]) => settings?.[metric]?.formula === undefined);
        return { values: Object.fromEntries(own), poll: meta?.poll };
      },
      log,
    });
    for (const name of accounts.records.keys()) service.update(name);
  };
  const update = (name: string): void => {
    if (isStopped) return;
    service?.update(name);
    if (isRequested || accounts.records.get(name)?.poll === undefined) return;
    isRequested = true;
    load().catch((error: unknown) => log.error({ reason: messageOf(error) }, 'failed to start polling'));
  };
  accounts.onChange(update);
  for (const name of accounts.records.keys()) update(name);
  return {
    routes(app) {
      const route = router(app, adminAccess(config));
      const previews = quotasOf(app).of('previews of polled devices', PREVIEWS_MAX);
      route(POLLING.add, async (input, request) =>
        (await import('./routes.ts')).save(site, { ...input, ...input.query, isNew: true }, request),
      );
      route(POLLING.set, async (input, request) =>
        (await import('./routes.ts')).save(site, { ...input, isNew: false }, request),
      );
      route(POLLING.preview, async (input, request) => {
        const [{ preview }] = await Promise.all([import('./routes.ts'), load()]);
        if (service === undefined || !previews.take(input.user))
          throw new LatticeError('QUOTA_EXCEEDED', 'Other devices are being read. Try again in a moment.');
        return preview(site, input, request, service).finally(() => previews.add(input.user, -1));
      });
    },
    findings: () => service?.problems() ?? [],
    status: () => ({ polling: service?.status() }),
    stop() {
      isStopped = true;
      return service?.stop();
    },
  };
}

import type { AccountDirectory } from '../../core/auth/index.ts';
import { messageOf } from '../../core/errors/index.ts';
import { brokersOf, type GatewayConfig } from '../config.ts';
import type { PollingService } from '../polling/index.ts';
import type { GatewayDeps } from './deps.ts';
import { decodeOptionsOf } from './device-notes.ts';
import type { FleetParts } from './fleet.ts';
import type { Readings } from './readings.ts';
import type { SiteParts } from './site.ts';

export interface PollingPartsOptions {
  config: GatewayConfig;
  deps: GatewayDeps;
  site: SiteParts;
  fleet: FleetParts;
  readings: Readings;
  accounts: AccountDirectory;
  isBrokerUp: () => boolean;
}

export interface PollingParts {
  /** Undefined until the site has a polled device. */
  service: PollingService | undefined;
  stop(): Promise<void>;
}

/** Loads the code for polling once an account asks for it, and passes it every change of an account. Open `site` first. */
export function followPolledDevices(options: PollingPartsOptions): PollingParts {
  const { config, deps, site, fleet, readings, accounts, isBrokerUp } = options;
  let isRequested = false;
  let isStopped = false;
  const nameOf = (account: string): string => fleet.names.nameOf(account) ?? account;
  const load = async (): Promise<void> => {
    const { PollingService } = await import('../polling/index.ts');
    if (isStopped) return;
    parts.service = new PollingService({
      site: config.site,
      gateway: config.id,
      siteKey: config.siteKey,
      timeZone: decodeOptionsOf(config).timeZone,
      brokers: brokersOf(config.broker),
      tls: config.tls,
      clock: site.meshClock,
      transport: site.agreement?.transport,
      accounts,
      isBrokerUp,
      nameOf,
      latestOf: (account) => {
        const [where, name] = [config.site, nameOf(account)];
        const { metrics = {}, settings, meta } = fleet.device(where, name, readings.registry.get(where, name)) ?? {};
        const own = Object.entries(metrics).filter(([metric]) => settings?.[metric]?.formula === undefined);
        return { values: Object.fromEntries(own), poll: meta?.poll };
      },
      log: deps.log,
    });
    for (const name of accounts.records.keys()) parts.service.update(name);
  };
  const update = (name: string): void => {
    if (isStopped) return;
    parts.service?.update(name);
    if (isRequested || accounts.records.get(name)?.poll === undefined) return;
    isRequested = true;
    load().catch((error: unknown) => deps.log.error({ reason: messageOf(error) }, 'failed to start polling'));
  };
  const parts: PollingParts = {
    service: undefined,
    async stop() {
      isStopped = true;
      await parts.service?.stop();
    },
  };
  accounts.onChange(update);
  for (const name of accounts.records.keys()) update(name);
  return parts;
}

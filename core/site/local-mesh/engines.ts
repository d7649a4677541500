import { mainStoreSchema, outputOf, type StoreConfig, storeTargetSchema } from '../../clients/store-client/index.ts';
import { COORDINATOR_DRIVERS, coordinatorIn } from './coordinators.ts';
import type { SettingsFile } from './settings.ts';

/** The gateways' `agreement` section. */
type AgreementSection = Record<string, unknown> & { endpoints?: string[] };

/** The external engines of a site; none by default. */
export interface SiteEngines {
  store?: StoreConfig | undefined;
  /** At most one of these is set. */
  etcd?: AgreementSection | undefined;
  zookeeper?: AgreementSection | undefined;
  /** One of the gateways' `copies` is an embedded store, so embedded stores run although the main store is external. */
  keepsEmbedded?: boolean | undefined;
}

/**
 * Takes each engine from `gateway.store` and `gateway.agreement` in the settings if they name a driver; otherwise from the saved
 * flags, overridden by the settings. An invalid section counts as absent: the gateway's own check reports it.
 */
export function siteEngines({ sections, engines = {} }: Omit<SettingsFile, 'file'>): SiteEngines {
  const { store, agreement, copies } = sections['gateway'] ?? {};
  const over = (saved: object | undefined, section: unknown) =>
    Object(section).driver === undefined ? { ...saved, ...Object(section) } : section;
  const target = mainStoreSchema.safeParse(over(engines.store?.target, store)).data;
  const saved = coordinatorIn(engines);
  const section = over(saved && { driver: saved.driver, ...saved.entry }, agreement);
  return {
    store: target && outputOf(target).isEmbedded ? undefined : target,
    ...(COORDINATOR_DRIVERS.includes(section.driver) && { [section.driver]: section }),
    keepsEmbedded:
      storeTargetSchema
        .array()
        .safeParse(copies)
        .data?.some((copy) => outputOf(copy).isEmbedded) ?? false,
  };
}

export function runsEmbeddedStore(engines: SiteEngines | undefined): boolean {
  return engines?.store === undefined || engines.keepsEmbedded === true;
}

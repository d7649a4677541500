import { mainStoreSchema, outputOf, type StoreConfig, storeTargetSchema } from '../store-client/index.ts';
import type { SettingsFile } from './settings.ts';

/** The external engines of a site; none by default. */
export interface SiteEngines {
  store?: StoreConfig | undefined;
  /** The etcd settings, from the gateways' `agreement` section. */
  etcd?: (Record<string, unknown> & { endpoints?: string[] }) | undefined;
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
  const etcd = over(engines.etcd && { driver: 'etcd', ...engines.etcd }, agreement);
  return {
    store: target && outputOf(target).isEmbedded ? undefined : target,
    etcd: etcd.driver === 'etcd' ? etcd : undefined,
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

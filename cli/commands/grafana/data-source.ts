import { createHash } from 'node:crypto';
import { certificatesIn, readPem } from '../../../core/base/files/index.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { hostOf } from '../../../core/net/index.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';
import {
  DATA_SOURCES,
  dashboardsOf,
  INTERVAL_MIN,
  type Language,
  languageOf,
  METRICSQL_PARAMETERS,
  storeCaOf,
  storeUrlsOf,
} from '../../../dashboards/grafana/index.ts';
import { baseUrl } from './api.ts';

export interface StoreOptions {
  data: string;
  json: boolean;
  storeUrl?: string | undefined;
  storeCa?: string | undefined;
  storeUsername?: string | undefined;
}

export interface StoreAccess {
  url: string;
  /** The CA certificate in PEM format. If it is set, Grafana trusts no other CA for this data source. */
  ca: string | undefined;
  /** The name to expect in the certificate, if not the URL's. */
  serverName: string | undefined;
}

export const givenStoreUrl = ({ storeUrl }: StoreOptions): string | undefined =>
  storeUrl === undefined ? undefined : baseUrl('--store-url', storeUrl, 'http://192.168.1.10:8086');

/** Throws CERTIFICATE_INVALID. */
export function accessTo(endpoints: Endpoints, url: string, storeCa: string | undefined): StoreAccess {
  if (!url.startsWith('https:') || storeCa === 'system') return { url, ca: undefined, serverName: undefined };
  if (storeCa !== undefined) return { url, ca: certificatesIn(readPem(storeCa)).join(''), serverName: undefined };
  const { isEmbedded } = outputOf(endpoints.store);
  const ca = storeCaOf(endpoints);
  // For a host that is not in the site's certificates (host.docker.internal, say), Grafana verifies `localhost` instead.
  const isAlias = isEmbedded && !storeUrlsOf(endpoints).some((known) => hostOf(known) === hostOf(url));
  return { url, ca, serverName: isAlias && ca !== undefined ? 'localhost' : undefined };
}

export const shortHash = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 8);

/** The settings that the HTTP API and provisioning files share, without secrets. */
export function settingsOf(endpoints: Endpoints, { url, ca, serverName }: StoreAccess, username: string | undefined) {
  const language = languageOf(endpoints);
  const query =
    language === 'influxql'
      ? { version: 'InfluxQL', dbName: endpoints.store.db, httpMode: 'POST' }
      : // From this version on, Grafana asks for a label's values instead of listing all series.
        {
          httpMethod: 'POST',
          prometheusType: 'Prometheus',
          prometheusVersion: '2.24.0',
          customQueryParameters: METRICSQL_PARAMETERS,
        };
  return {
    type: DATA_SOURCES[language].type,
    access: 'proxy',
    url,
    basicAuth: username !== undefined,
    basicAuthUser: username ?? '',
    jsonData: {
      ...query,
      timeInterval: INTERVAL_MIN,
      tlsAuthWithCACert: ca !== undefined,
      serverName: serverName ?? '',
    },
  };
}

/** The path of the fleet dashboard, which is the home page. */
export const homePath = (language: Language): string =>
  `/d/${dashboardsOf(language).find(({ uid }) => uid.endsWith('-fleet'))?.uid}`;

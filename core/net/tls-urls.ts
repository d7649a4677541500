import { hostOf, isLoopback } from './hosts.ts';

const DEFAULT_PORTS: Record<string, number> = {
  'mqtt:': 1883,
  'mqtts:': 8883,
  'ws:': 80,
  'wss:': 443,
  'http:': 80,
  'https:': 443,
};

export function isTlsUrl(url: string): boolean {
  return /^(mqtts|wss|https):/i.test(url);
}

export function portOf(url: string): number | undefined {
  const { port, protocol } = new URL(url);
  return port === '' ? DEFAULT_PORTS[protocol] : Number(port);
}

/** The TLS URL of the same port: a site's listeners accept both TLS and plaintext. */
export function tlsUrl(url: string): string {
  if (!/^(mqtt|ws|http):/i.test(url) || !URL.canParse(url)) return url;
  const { protocol, hostname, pathname, search } = new URL(url);
  return `${protocol.replace(':', 's:')}//${hostname}:${portOf(url)}${pathname === '/' ? '' : pathname}${search}`;
}

/** The TLS URL of the same port, unless the host is loopback. */
export const remoteTlsUrl = (url: string): string => (URL.canParse(url) && isLoopback(hostOf(url)) ? url : tlsUrl(url));

/** The start of links for people. A public URL with the port of a console that has TLS is no proxy's, so it gets https:// too. */
export function linkBase(publicUrl: string | undefined, consoleUrl: string | undefined): string | undefined {
  if (publicUrl === undefined || consoleUrl === undefined) return publicUrl ?? consoleUrl;
  return isTlsUrl(consoleUrl) && portOf(publicUrl) === portOf(consoleUrl) ? remoteTlsUrl(publicUrl) : publicUrl;
}

/** The keys of the `tls` configuration that apply to connections to brokers. */
export interface BrokerTlsPolicy {
  required?: boolean;
  toBrokers?: 'never' | 'remote' | 'always' | undefined;
}

/** Converts a broker's URL to its TLS form if `config` calls for TLS. Broker lists hold plaintext URLs, which small devices need. */
export function brokerUrlFor(config: BrokerTlsPolicy | undefined, url: string): string {
  const policy = config?.toBrokers ?? (config?.required ? 'always' : 'never');
  return policy === 'always' ? tlsUrl(url) : policy === 'remote' ? remoteTlsUrl(url) : url;
}

import { hostPort, isWildcard, tlsUrl } from '../../core/net/index.ts';
import { BROKER_URLS_MAX } from '../../core/protocol/index.ts';

export interface Listening {
  host: string;
  port: number;
  wsPort?: number | undefined;
  advertise?: readonly string[] | undefined;
  isTls?: boolean | undefined;
}

/** The advertised URLs, or else the listen address. Empty for a wildcard address. */
export function clientUrls({ host, port, wsPort, advertise, isTls }: Listening): string[] {
  if (advertise !== undefined) return advertise.slice(0, BROKER_URLS_MAX);
  if (host === '' || isWildcard(host)) return [];
  const urls = [`mqtt://${hostPort(host, port)}`, ...(wsPort === undefined ? [] : [`ws://${hostPort(host, wsPort)}`])];
  return isTls ? urls.map(tlsUrl) : urls;
}

import { isIPv4, isIPv6 } from 'node:net';

const LABEL = /^\w([\w-]{0,61}\w)?$/;
/** Matches a numeric last label, which is rejected because resolvers read such names as addresses: "192.168.1" is 192.168.0.1. */
const NUMBER = /^(\d+|0x[\da-f]*)$/;

/** The canonical form of an IP address (IPv6 without brackets) or a host name; undefined if the text is neither. */
export function parseHost(text: string): string | undefined {
  if (isIPv4(text)) return text;
  const bare = unbracketed(text);
  if (isIPv6(bare)) return bare.includes('%') ? undefined : hostOf(`http://[${bare}]`);
  const name = text.toLowerCase().replace(/\.$/, '');
  const labels = name.split('.');
  const isName = name.length <= 253 && labels.every((label) => LABEL.test(label)) && !NUMBER.test(labels.at(-1) ?? '');
  return isName && URL.canParse(`http://${name}`) ? name : undefined;
}

/** Whether a listener on this host accepts connections on every interface. */
export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || parseHost(host) === '::';
}

export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || (isIPv4(host) && host.startsWith('127.'));
}

export function bracketed(host: string): string {
  return host.includes(':') ? `[${host}]` : host;
}

export function hostPort(host: string, port: number): string {
  return `${bracketed(host)}:${port}`;
}

/** A URL's host in lower case, without brackets. */
export function hostOf(url: string): string {
  return unbracketed(new URL(url).hostname).toLowerCase();
}

/** Replaces the host of a URL that has no credentials; the rest stays as written. */
export function withHost(url: string, host: string): string {
  return url.replace(/(?<=:\/\/)(\[[^\]]*\]|[^:/?#]+)/, () => bracketed(host));
}

function unbracketed(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1');
}

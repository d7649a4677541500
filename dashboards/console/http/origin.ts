import { isIP } from 'node:net';
import { isWildcard, parseHost } from '../../../core/net/index.ts';

const LOCAL_NAMES = ['localhost', '127.0.0.1', '[::1]'];

/**
 * Checks the Host header, against DNS rebinding. A wildcard address in `names` admits every IP address: the machine's addresses
 * can change, and rebinding needs a name.
 */
export function isKnownHost(hostHeader: string | undefined, names: readonly string[]): boolean {
  const host = hostNameOf(hostHeader ?? '');
  if (host === undefined) return false;
  if (names.some(isWildcard) && isIP(parseHost(host) ?? '') !== 0) return true;
  return [...LOCAL_NAMES, ...names.map((name) => name.toLowerCase())].includes(host);
}

/** CSRF check. Browsers send Origin with every POST; clients such as curl send none, and carry no cookie to abuse. */
export function isSameOrigin(originHeader: string | undefined, hostHeader: string | undefined): boolean {
  if (originHeader === undefined) return true;
  return URL.canParse(originHeader) && new URL(originHeader).host === (hostHeader ?? '').toLowerCase();
}

function hostNameOf(hostHeader: string): string | undefined {
  return /^(\[[0-9a-f:.]+\]|[a-z0-9._-]+)(?::\d{1,5})?$/.exec(hostHeader.toLowerCase())?.[1];
}

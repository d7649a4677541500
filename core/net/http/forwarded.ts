import type { IncomingMessage } from 'node:http';
import { isLoopback } from '../hosts.ts';

const PROXY_HEADER = /^(x-forwarded-.*|forwarded|via|x-real-ip)$/;

/** Whether a request shows signs of a reverse proxy. Debian's nginx adds no header by default, but speaks HTTP/1.0. */
export function isForwarded({ headers, httpVersion }: IncomingMessage): boolean {
  return httpVersion === '1.0' || Object.keys(headers).some((name) => PROXY_HEADER.test(name));
}

/** Whether a request comes from this machine or one of `others`, and shows no sign of a proxy. */
export function isLocalRequest(request: IncomingMessage, others: readonly string[] = []): boolean {
  const { remoteAddress = '', localAddress } = request.socket;
  const isOther = others.includes(remoteAddress.replace(/^::ffff:/, ''));
  return !isForwarded(request) && (isLoopback(remoteAddress) || remoteAddress === localAddress || isOther);
}

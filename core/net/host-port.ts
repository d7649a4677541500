import { z } from 'zod';

const FORM = /^(\[[0-9a-fA-F:.]+\]|[^\s:[\]]+):(?<port>\d{1,5})$/;
const PORT_MAX = 65_535;

/** Whether the text is a connectable host:port, with an IPv6 host in brackets. */
export function isAddress(text: string): boolean {
  const port = Number(FORM.exec(text)?.groups?.['port']);
  return port >= 1 && port <= PORT_MAX;
}

export const addressSchema = z.string().refine(isAddress, `must be host:port, with a port from 1 to ${PORT_MAX}`);

export function formatAddress({ host, port }: { host: string; port: number }): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Splits host:port. The text must pass isAddress. */
export function parseAddress(address: string): { host: string; port: number } {
  const at = address.lastIndexOf(':');
  return { host: address.slice(0, at).replace(/^\[|\]$/g, ''), port: Number(address.slice(at + 1)) };
}

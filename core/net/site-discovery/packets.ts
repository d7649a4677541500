/*
 * The two DNS messages by which a device finds its site: a one-shot mDNS query for the site's SRV record, and the unicast response with
 * that record and an address (RFC 6762, sections 5.1 and 6.7). A whole mDNS library would take too much of a shim's memory.
 */
import { createHash, type X509Certificate } from 'node:crypto';
import { isIPv4 } from 'node:net';
import dns, { type Packet } from 'dns-packet';

export const MDNS = { group: '224.0.0.251', port: 5353 } as const;

export interface BrokerAddress {
  /** An IPv4 address. */
  host: string;
  port: number;
}

const SERVICE = '._lattice._tcp.local';
const TTL_S = 10;

/** A site's DNS name, which begins with the first half of its CA's SHA-256 fingerprint. */
export function siteName(ca: Pick<X509Certificate, 'raw'>): string {
  return createHash('sha256').update(ca.raw).digest('hex').slice(0, 32) + SERVICE;
}

export function encodeQuery(site: string, id: number): Buffer {
  return dns.encode({ id, type: 'query', questions: [{ name: site, type: 'SRV' }] });
}

/** The id of a query for this site; undefined for any other packet. */
export function parseQuery(site: string, packet: Buffer): number | undefined {
  const message = messageAbout(site, packet);
  return message?.type === 'query' ? message.id : undefined;
}

export function encodeResponse(site: string, id: number, { host, port }: BrokerAddress): Buffer {
  const target = `lattice-${host.replaceAll('.', '-')}.local`;
  return dns.encode({
    id,
    type: 'response',
    flags: dns.AUTHORITATIVE_ANSWER,
    questions: [{ name: site, type: 'SRV' }],
    answers: [{ name: site, type: 'SRV', ttl: TTL_S, data: { port, target } }],
    additionals: [{ name: target, type: 'A', ttl: TTL_S, data: host }],
  });
}

/** The broker in a response to the query `id`; undefined for any other packet. */
export function parseResponse(site: string, id: number, packet: Buffer): BrokerAddress | undefined {
  const message = messageAbout(site, packet);
  if (message?.id !== id) return undefined;
  let [host, port] = ['', 0];
  for (const record of [...(message.answers ?? []), ...(message.additionals ?? [])]) {
    if (record.type === 'A') host = record.data;
    if (record.type === 'SRV') port = record.data.port;
  }
  // The decoder accepts an address that the packet's end cuts short.
  return isIPv4(host) && port ? { host, port } : undefined;
}

function messageAbout(site: string, packet: Buffer): Packet | undefined {
  // A node hears all mDNS traffic of its networks, which is not worth decoding.
  if (!packet.includes(site.replace(SERVICE, ''))) return undefined;
  try {
    const message = dns.decode(packet);
    return message.questions?.[0]?.name === site ? message : undefined;
  } catch {
    return undefined;
  }
}

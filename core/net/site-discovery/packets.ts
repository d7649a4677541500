/*
 * The two DNS messages by which a device finds its site: a one-shot mDNS query for the site's SRV record, and the unicast response with
 * that record and an address (RFC 6762, sections 5.1 and 6.7). A general mDNS library would take too much of a shim's memory.
 */
import { createHash, type X509Certificate } from 'node:crypto';

export const MDNS = { group: '224.0.0.251', port: 5353 } as const;

export interface BrokerAddress {
  /** An IPv4 address. */
  host: string;
  port: number;
}

const HEADER_BYTES = 12;
const TYPE = { a: 1, srv: 33 } as const;
const CLASS_IN = 1;
const RESPONSE = 0x8000;
const AUTHORITATIVE = 0x0400;
const POINTER = 0xc0;
const TTL_S = 10;

const words = (...values: number[]): Buffer => Buffer.from(values.flatMap((value) => [value >> 8, value & 0xff]));
const nameOf = (...labels: string[]): Buffer =>
  Buffer.from([...labels, 'local', ''].map((label) => String.fromCharCode(label.length) + label).join(''));
const recordOf = (name: Buffer, type: number, data: Buffer): Buffer =>
  Buffer.concat([name, words(type, CLASS_IN, 0, TTL_S, data.length), data]);
const questionOf = (site: Buffer): Buffer => Buffer.concat([site, words(TYPE.srv, CLASS_IN)]);

/** A site's name in DNS wire format: `HASH._lattice._tcp.local`, with the first half of its CA's SHA-256 fingerprint. */
export function siteName(ca: Pick<X509Certificate, 'raw'>): Buffer {
  return nameOf(createHash('sha256').update(ca.raw).digest('hex').slice(0, 32), '_lattice', '_tcp');
}

export function encodeQuery(site: Buffer, id: number): Buffer {
  return Buffer.concat([words(id, 0, 1, 0, 0, 0), questionOf(site)]);
}

/** The id of a query for this site; undefined for any other packet. */
export function parseQuery(site: Buffer, packet: Buffer): number | undefined {
  return isAbout(site, packet) && packet.readUInt16BE(2) < RESPONSE ? packet.readUInt16BE(0) : undefined;
}

export function encodeResponse(site: Buffer, id: number, { host, port }: BrokerAddress): Buffer {
  const target = nameOf(`lattice-${host.replaceAll('.', '-')}`);
  return Buffer.concat([
    words(id, RESPONSE | AUTHORITATIVE, 1, 1, 0, 1),
    questionOf(site),
    recordOf(site, TYPE.srv, Buffer.concat([words(0, 0, port), target])),
    recordOf(target, TYPE.a, Buffer.from(host.split('.').map(Number))),
  ]);
}

/** The broker in a response to the query `id`; undefined for any other packet. */
export function parseResponse(site: Buffer, id: number, packet: Buffer): BrokerAddress | undefined {
  if (!isAbout(site, packet) || packet.readUInt16BE(0) !== id) return undefined;
  let [host, port] = ['', 0];
  for (let at = HEADER_BYTES + questionOf(site).length; ;) {
    // Skip the record's name, which ends with an empty label or a compression pointer.
    for (let length = packet[at]; length && length < POINTER; length = packet[at]) at += length + 1;
    at += packet[at] === 0 ? 1 : 2;
    if (at + 10 > packet.length) return host && port ? { host, port } : undefined;
    const type = packet.readUInt16BE(at);
    const data = packet.subarray(at + 10, at + 10 + packet.readUInt16BE(at + 8));
    if (type === TYPE.a && data.length === 4) host = data.join('.');
    if (type === TYPE.srv && data.length > 6) port = data.readUInt16BE(4);
    at += 10 + data.length;
  }
}

function isAbout(site: Buffer, packet: Buffer): boolean {
  return site.equals(packet.subarray(HEADER_BYTES, HEADER_BYTES + site.length));
}

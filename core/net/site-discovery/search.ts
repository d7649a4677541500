import { randomInt, type X509Certificate } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type Clock, delay } from '../../base/time/index.ts';
import { ipv4Addresses } from '../interfaces.ts';
import { encodeQuery, MDNS, parseResponse, siteName } from './packets.ts';

/** Wi-Fi holds multicast back for a few beacon intervals. */
const LISTEN_MS = 1_000;
const FOUND_MAX = 16;

/** Asks on every IPv4 interface for the brokers of the sites with these CAs. Anyone can respond, so verify each URL. Never rejects. */
export async function searchSite(cas: X509Certificate[], clock: Clock, signal: AbortSignal): Promise<string[]> {
  const [sites, id] = [cas.map(siteName), randomInt(2 ** 16)];
  const found = new Set<string>();
  const take = (packet: Buffer): void => {
    for (const { host, port } of sites.flatMap((site) => parseResponse(site, id, packet) ?? []))
      if (found.size < FOUND_MAX) found.add(`mqtts://${host}:${port}`);
  };
  const ask = async ({ address }: { address: string }): Promise<void> => {
    const socket = createSocket('udp4', take).on('error', () => {});
    try {
      await once(socket.bind({ address, exclusive: true }), 'listening');
      socket.setMulticastInterface(address);
      for (const site of sites) socket.send(encodeQuery(site, id), MDNS.port, MDNS.group);
      await delay(clock, LISTEN_MS, signal);
    } finally {
      socket.close();
    }
  };
  await Promise.allSettled(ipv4Addresses().map(ask));
  return [...found];
}

import { hostOf, portOf, withHost } from '../../net/index.ts';
import type { BrokerList } from '../../protocol/index.ts';

/**
 * Adapts the broker list for a client connected to `url`. If the client reached the machine by another host than the advertised
 * one (a second interface, loopback, NAT), that host is tried first for the machine's other brokers too.
 */
export function seenFrom(url: string, list: BrokerList): BrokerList {
  const self = list.find(({ isSelf }) => isSelf);
  if (self === undefined || self.urls[0] === url) return list;
  const host = hostOf(url);
  // Find the advertised URL with the same port. Without one, a proxy or port mapping is in use, and the list stays unchanged.
  const advertised = self.urls.find((each) => portOf(each) === portOf(url));
  if (advertised === undefined) return list;
  return list.map((entry) => {
    const nearby = entry.urls
      .filter((each) => hostOf(each) === hostOf(advertised) && (entry.isSelf || !self.urls.includes(each)))
      .map((each) => withHost(each, host));
    return { ...entry, urls: [...new Set([...nearby, ...entry.urls])] };
  });
}

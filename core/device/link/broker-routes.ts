import { hostOf, portOf, withHost } from '../../net/index.ts';
import type { BrokerList } from '../../protocol/index.ts';

/**
 * The broker list for a client that is connected at `url`. A client may reach a machine by another host than the advertised
 * one: a second interface, loopback, the inside of a NAT. That host is then the likeliest way to the machine's other brokers
 * too, so it goes before their advertised URLs.
 */
export function seenFrom(url: string, list: BrokerList): BrokerList {
  const self = list.find(({ isSelf }) => isSelf);
  if (self === undefined || self.urls[0] === url) return list;
  const host = hostOf(url);
  // Through a proxy or a translated port, nothing follows about the other ports.
  const advertised = self.urls.find((each) => portOf(each) === portOf(url));
  if (advertised === undefined) return list;
  return list.map((entry) => {
    const nearby = entry.urls
      .filter((each) => hostOf(each) === hostOf(advertised) && (entry.isSelf || !self.urls.includes(each)))
      .map((each) => withHost(each, host));
    return { ...entry, urls: [...new Set([...nearby, ...entry.urls])] };
  });
}

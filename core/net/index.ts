export { bracketed, hostOf, hostPort, isLoopback, isWildcard, parseHost, withHost } from './hosts.ts';
export {
  FLOATING_LABEL,
  type InterfaceAddress,
  type Ipv4Address,
  interfaceAddresses,
  ipv4Addresses,
  isTunnel,
  reachableHosts,
  subnetOf,
} from './interfaces.ts';
export { allowSlowLinks } from './slow-links.ts';
export { isTlsUrl, linkBase, portOf, remoteTlsUrl, tlsUrl } from './tls-urls.ts';

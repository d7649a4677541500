export { bracketed, hostOf, hostPort, isLoopback, isWildcard, parseHost, withHost } from './hosts.ts';
export { type InterfaceAddress, interfaceAddresses, reachableHosts } from './interfaces.ts';
export { allowSlowLinks } from './slow-links.ts';
export { isTlsUrl, portOf, tlsUrl } from './tls-urls.ts';

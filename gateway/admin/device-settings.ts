import type { Convention } from '../../core/inputs/index.ts';
import { deviceBrokerUrls, type SiteDescription } from '../../core/local-mesh/index.ts';
import { hostOf, tlsUrl } from '../../core/net/index.ts';
import { meshTopic } from '../../core/protocol/index.ts';
import { kindSetup } from './device-kinds.ts';

export type DeviceEndpoints = Pick<
  SiteDescription,
  'site' | 'ca' | 'tlsRequired' | 'brokers' | 'deviceHosts' | 'floatingAddress'
>;

/** The brokers' addresses and CA, as printed with a login. */
export function brokerAddresses(endpoints: DeviceEndpoints) {
  const { ca } = endpoints;
  const urls = deviceBrokerUrls(endpoints);
  const url = urls[0] as string;
  const [host, port] = [hostOf(url), Number(new URL(url).port)];
  return { url, urls, host, port, ...(ca !== undefined && { tlsUrl: tlsUrl(url), tlsUrls: urls.map(tlsUrl), ca }) };
}

export function deviceSettings(
  endpoints: DeviceEndpoints,
  { device, password, kind }: { device: string; password: string; kind?: Convention | undefined },
) {
  const { site, tlsRequired = false } = endpoints;
  const addresses = brokerAddresses(endpoints);
  const { host, port } = addresses;
  const topic = meshTopic(site, device, 'state');
  return {
    connection: { site, device, username: device, password, topic, ...addresses },
    setup: kind && kindSetup(kind, { host, port, username: device, password, isTls: tlsRequired }),
    publishCommand: (login = `${tlsRequired ? '--cafile ca.crt ' : ''}-u ${device} -P ${password}`): string =>
      `mosquitto_pub -h ${host} -p ${port} ${login} -q 1 -t ${topic} -m '{"temperature":21.5}'`,
  };
}

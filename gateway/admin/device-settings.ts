import type { Convention } from '../../core/inputs/index.ts';
import { publishCommand } from '../../core/operations/accounts.ts';
import { meshTopic } from '../../core/protocol/index.ts';
import { brokerAddresses, type SiteDescription } from '../../core/site/local-mesh/index.ts';
import { kindSetup } from './device-kinds.ts';

export type DeviceEndpoints = Pick<
  SiteDescription,
  'site' | 'ca' | 'tlsRequired' | 'brokers' | 'deviceHosts' | 'floatingAddress'
>;

export function deviceSettings(
  endpoints: DeviceEndpoints,
  { device, password, kind }: { device: string; password: string; kind?: Convention | undefined },
) {
  const { site, tlsRequired = false } = endpoints;
  const addresses = brokerAddresses(endpoints);
  const { host, port } = addresses;
  const topic = meshTopic(site, device, 'state');
  const login = `${tlsRequired ? '--cafile ca.crt ' : ''}-u ${device} -P ${password}`;
  const setup = kind
    ? kindSetup(kind, { host, port, username: device, password, isTls: tlsRequired })
    : { place: 'Publish a reading', settings: publishCommand({ host, port, topic }, login), notes: [] };
  return { site, device, username: device, password, topic, ...addresses, kind, ...setup };
}

import { urlToken } from '../../core/auth/index.ts';
import { HTTP_KINDS, type HttpKind, type HttpKindName } from '../../core/inputs/index.ts';
import { hostOf } from '../../core/net/index.ts';
import { deviceBrokerUrls } from '../../core/site/local-mesh/index.ts';
import type { DeviceEndpoints } from './device-settings.ts';

/** A device's upload URL at each node, and the settings to enter. The token replaces its MQTT password, which is not revealed. */
export function httpSettings(
  endpoints: DeviceEndpoints,
  { device, password, kind }: { device: string; password: string; kind: HttpKindName },
) {
  const { site, ca, tlsRequired: isTls = false } = endpoints;
  const { place, settings, publish, lacksTls, hasLogin }: HttpKind = HTTP_KINDS[kind];
  const token = urlToken(device, password);
  const path = hasLogin ? '' : `/in/${token}`;
  const brokers = deviceBrokerUrls(endpoints);
  const urls = brokers.map((broker) => broker.replace(/^mqtt/, 'http') + path);
  const [broker, url] = [brokers[0] as string, urls[0] as string];
  const address = { url, host: hostOf(broker), port: Number(new URL(broker).port), path, token };
  const tls = lacksTls
    ? 'This mesh accepts only TLS, which most stations lack: they need a proxy that adds it.'
    : 'This mesh accepts only TLS. The sender needs its CA: lattice ca export > ca.crt';
  return {
    site,
    device,
    kind,
    ...address,
    urls,
    username: device,
    password: token,
    ...(ca !== undefined && { tlsUrl: url.replace(/^http:/, 'https:'), ca }),
    place,
    settings: settings({ ...address, device, isTls }).join('\n'),
    notes: [...(publish ? [`Its devices appear as ${device}.NAME.`] : []), ...(isTls ? [tls] : [])],
  };
}

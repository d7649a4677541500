import { tlsUrlOf } from '../../../core/device/tls/index.ts';
import type { Convention } from '../../../core/inputs/index.ts';
import { deviceBrokerUrls, type Endpoints } from '../../../core/local-mesh/index.ts';
import { hostOf, isLoopback } from '../../../core/net/index.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import type { DeviceCertificate } from './certificate.ts';
import { certificateFileNames } from './certificate-files.ts';
import { kindSetup } from './kinds.ts';

export interface DeviceCredentials {
  device: string;
  password: string;
  certificate: DeviceCertificate | undefined;
  kind?: Convention | undefined;
}

/** The output of `device add` and `device rotate`. */
export function describeCredentials(
  endpoints: Endpoints,
  headline: string,
  { device, password, certificate, kind }: DeviceCredentials,
): { json: unknown; text: string } {
  const { site, ca, tlsRequired = false } = endpoints;
  const urls = deviceBrokerUrls(endpoints);
  const tlsUrls = urls.map(tlsUrlOf);
  const url = urls[0] as string;
  const [host, port] = [hostOf(url), Number(new URL(url).port)];
  const topic = meshTopic(site, device, 'state');
  const setup = kind && kindSetup(kind, { host, port, username: device, password, isTls: tlsRequired });
  const files = certificate && (certificate.files ?? certificateFileNames(device));
  const json = {
    ...{ site, device, username: device, password, url, urls, host, port, topic },
    ...(ca !== undefined && { tlsUrl: tlsUrls[0], tlsUrls, ca }),
    ...(certificate && { certificate: certificate.cert, key: certificate.key, expiresAt: certificate.expiresAt }),
    ...certificate?.files,
    ...(setup && { kind, settings: setup.settings }),
  };
  const rows = {
    Broker: urls.join('   '),
    'With TLS': ca === undefined || tlsRequired ? undefined : tlsUrls.join('   '),
    CA: ca && (files?.caFile ?? 'lattice ca export > ca.crt'),
    Certificate: certificate && `${files?.certFile}, valid until ${certificate.expiresAt.slice(0, 10)}`,
    Key: files?.keyFile,
    Username: device,
    Password: certificate ? `${password} (not needed with the certificate)` : password,
    'Client id': 'any',
    Topic: setup ? undefined : topic,
  };
  const login = files
    ? `--cafile ${quoted(files.caFile)} --cert ${quoted(files.certFile)} --key ${quoted(files.keyFile)}`
    : `${tlsRequired ? '--cafile ca.crt ' : ''}-u ${device} -P ${password}`;
  const paragraphs = [
    headline,
    Object.entries(rows)
      .flatMap(([label, value]) => (value === undefined ? [] : [`  ${label.padEnd(12)}${value}`]))
      .join('\n'),
    ...(certificate && files && !certificate.files
      ? [
          `Save as ${files.certFile}:\n${certificate.cert.trim()}`,
          `Save as ${files.keyFile}:\n${certificate.key.trim()}`,
          `Save as ${files.caFile}:\n${certificate.ca.trim()}`,
        ]
      : []),
    setup?.text ??
      `Publish a reading:\n\n  mosquitto_pub -h ${host} -p ${port} ${login} -q 1 -t ${topic} -m '{"temperature":21.5}'`,
    ...(isLoopback(host)
      ? ['Only this machine can connect. For devices on the LAN, restart the mesh with --listen 0.0.0.0.']
      : []),
  ];
  return { json, text: paragraphs.join('\n\n') };
}

function quoted(path: string): string {
  return /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}

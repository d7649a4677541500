import { pasteableCommand } from '../../../core/command/pasteable-command.ts';
import { shellQuote } from '../../../core/command/shell-quote.ts';
import { type Convention, type HttpKindName, isHttpKind } from '../../../core/inputs/index.ts';
import type { Endpoints } from '../../../core/local-mesh/index.ts';
import { isLoopback } from '../../../core/net/index.ts';
import { reservationAdvice } from '../../../core/operations/settings.text.ts';
import { deviceSettings } from '../../../gateway/admin/device-settings.ts';
import { httpSettings } from '../../../gateway/admin/http-settings.ts';
import type { DeviceCertificate } from './certificate.ts';
import { certificateFileNames } from './certificate-files.ts';

export interface DeviceCredentials {
  device: string;
  password: string;
  certificate: DeviceCertificate | undefined;
  kind?: Convention | HttpKindName | undefined;
}

const LOOPBACK_NOTE = 'Only this machine can connect. For devices on the LAN, restart the mesh with --listen 0.0.0.0.';

export function describeCredentials(
  endpoints: Endpoints,
  headline: string,
  { device, password, certificate, kind }: DeviceCredentials,
): { json: unknown; text: string } {
  if (isHttpKind(kind)) return describeUpload(endpoints, headline, httpSettings(endpoints, { device, password, kind }));
  const { ca, tlsRequired = false } = endpoints;
  const { connection, setup, publishCommand } = deviceSettings(endpoints, { device, password, kind });
  const { urls, tlsUrls = [], host, topic } = connection;
  const files = certificate && (certificate.files ?? certificateFileNames(device));
  const json = {
    ...connection,
    ...(certificate && { certificate: certificate.cert, key: certificate.key, expiresAt: certificate.expiresAt }),
    ...certificate?.files,
    ...(setup && { kind, settings: setup.settings }),
  };
  const rows = {
    Broker: urls.join('   '),
    'With TLS': ca === undefined || tlsRequired ? undefined : tlsUrls.join('   '),
    CA: ca && (files?.caFile ?? `${pasteableCommand(endpoints.dataDir)('ca export')} > ca.crt`),
    Certificate: certificate && `${files?.certFile}, valid until ${certificate.expiresAt.slice(0, 10)}`,
    Key: files?.keyFile,
    Username: device,
    Password: certificate ? `${password} (not needed with the certificate)` : password,
    'Client id': 'any',
    Topic: setup ? undefined : topic,
  };
  const login =
    files &&
    `--cafile ${shellQuote(files.caFile)} --cert ${shellQuote(files.certFile)} --key ${shellQuote(files.keyFile)}`;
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
    setup?.text ?? `Publish a reading:\n\n  ${publishCommand(login)}`,
    ...addressNotes(endpoints, host),
  ];
  return { json, text: paragraphs.join('\n\n') };
}

function describeUpload(
  endpoints: Endpoints,
  headline: string,
  upload: ReturnType<typeof httpSettings>,
): { json: unknown; text: string } {
  const { place, notes, ...json } = upload;
  const paragraphs = [
    headline,
    `  URL  ${upload.urls.join('\n       ')}`,
    `${place}:`,
    upload.settings.replace(/^/gm, '  '),
    ...notes,
    `Anyone with the ${upload.path ? 'URL' : 'token'} can send as this device. \`lattice device rotate ${upload.device}\` replaces it.`,
    ...addressNotes(endpoints, upload.host),
  ];
  return { json, text: paragraphs.join('\n\n') };
}

function addressNotes({ dhcp }: Endpoints, host: string): string[] {
  if (isLoopback(host)) return [LOOPBACK_NOTE];
  return dhcp ? [reservationAdvice(dhcp)] : [];
}

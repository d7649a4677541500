import { resolve } from 'node:path';
import { printResult } from '../../../core/base/command/output.ts';
import { pasteableCommand } from '../../../core/base/command/pasteable-command.ts';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { type Credentials, publishCommand } from '../../../core/operations/accounts.ts';
import { reservationAdvice } from '../../../core/operations/settings.text.ts';
import { type Endpoints, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import type { MeshOptions } from '../../clients/site.ts';
import { type CertificateRequest, certificateFileNames, writeCertificateFiles } from './certificate.ts';

const LOOPBACK_NOTE = 'Only this machine can connect. For devices on the LAN, restart the mesh with --listen 0.0.0.0.';

const indented = (text: string): string => text.replace(/^/gm, '  ');

/** Prints a device's new login, and saves its certificate if one was requested. */
export async function printCredentials(
  { data, json }: MeshOptions,
  headline: string,
  credentials: Credentials,
  wanted: CertificateRequest | undefined,
): Promise<number> {
  const endpoints = loadEndpoints(resolve(data));
  const { place, notes, isLoopback, acl, wasRemoved, isPolled, certificate, kind, settings, ...connection } =
    credentials;
  const pem = wanted && certificate && { cert: certificate.cert, key: wanted.key, ca: connection.ca ?? '' };
  if (pem && wanted.files) await writeCertificateFiles(wanted.files, pem);
  const files = wanted && (wanted.files ?? certificateFileNames(connection.device));
  const login =
    files &&
    `--cafile ${shellQuote(files.caFile)} --cert ${shellQuote(files.certFile)} --key ${shellQuote(files.keyFile)}`;
  const saved =
    pem && files && !wanted.files
      ? { [files.certFile]: pem.cert, [files.keyFile]: pem.key, [files.caFile]: pem.ca }
      : {};
  const { device, token, path, urls } = connection;
  const paragraphs = [
    headline,
    token ? `  URL  ${urls.join('\n       ')}` : loginRows(endpoints, credentials, files),
    ...Object.entries(saved).map(([file, text]) => `Save as ${file}:\n${text.trim()}`),
    `${place}:`,
    indented(login && !kind ? publishCommand(credentials, login) : settings),
    ...notes,
    token &&
      `Anyone with the ${path ? 'URL' : 'token'} can send as this device. \`lattice device rotate ${device}\` replaces it.`,
    isLoopback ? LOOPBACK_NOTE : endpoints.dhcp && reservationAdvice(endpoints.dhcp),
  ];
  const result = {
    ...connection,
    ...(pem && { certificate: pem.cert, key: pem.key, expiresAt: certificate.expiresAt, ...wanted.files }),
    ...(kind && { kind, settings }),
  };
  return printResult(json, result, paragraphs.filter(Boolean).join('\n\n'));
}

function loginRows(
  { tlsRequired, dataDir }: Endpoints,
  { urls, tlsUrls = [], ca, certificate, username, password, kind, topic }: Credentials,
  files: CertificateRequest['files'],
): string {
  const rows = {
    Broker: urls.join('   '),
    'With TLS': ca === undefined || tlsRequired ? undefined : tlsUrls.join('   '),
    CA: ca && (files?.caFile ?? `${pasteableCommand(dataDir)('ca export')} > ca.crt`),
    Certificate: certificate && `${files?.certFile}, valid until ${certificate.expiresAt.slice(0, 10)}`,
    Key: files?.keyFile,
    Username: username,
    Password: certificate ? `${password} (not needed with the certificate)` : password,
    'Client id': 'any',
    Topic: kind ? undefined : topic,
  };
  return Object.entries(rows)
    .flatMap(([label, value]) => (value === undefined ? [] : [`  ${label.padEnd(12)}${value}`]))
    .join('\n');
}

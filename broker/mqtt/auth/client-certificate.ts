import type { X509Certificate } from 'node:crypto';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import type { Authenticator, Identity } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { deviceOfCertificate, isSignedByAny, siteCasIn } from '../../../core/device/tls/index.ts';
import { fingerprintOf, readCas, type TlsConfig } from '../../../core/net/tls/index.ts';

export interface ClientCertificate {
  subject: string;
  /** The device's name and credential generation (`issue`); undefined unless the subject is that of a device certificate. */
  device: { name: string; issue: number } | undefined;
  fingerprint: string;
  expiresMs: number;
  /** Why verification against the site CA failed. */
  fault: string | undefined;
}

export function clientCertificateReader(
  config: TlsConfig | undefined,
): (socket: Duplex) => ClientCertificate | undefined {
  let siteCas: X509Certificate[] | undefined;
  // Check for the site's own CA, because the listener also trusts tls.caFile, whose CA may sign any name for anyone.
  const isOurs = (certificate: X509Certificate): boolean => {
    siteCas ??= siteCasIn(readCas(config?.siteDir ? { siteDir: config.siteDir } : { caFile: config?.caFile }));
    return isSignedByAny(certificate, siteCas);
  };
  return (socket) => {
    if (!(socket instanceof TLSSocket)) return undefined;
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) return undefined;
    return {
      subject: (certificate.subject ?? '').replaceAll('\n', ', '),
      device: deviceOfCertificate(certificate),
      fingerprint: fingerprintOf(certificate.toString()),
      expiresMs: certificate.validToDate.getTime(),
      fault: !socket.authorized ? String(socket.authorizationError) : isOurs(certificate) ? undefined : 'another CA',
    };
  };
}

/** Authenticates a device by its certificate. Throws AUTH_FAILED with the reason. */
export function certificateIdentity(
  { subject, device, fingerprint, expiresMs, fault }: ClientCertificate,
  login: { address: string; username: string | undefined; nowMs: number },
  authenticator: Pick<Authenticator, 'isCurrent' | 'directory'>,
): Identity {
  const refused = (reason: string): LatticeError =>
    new LatticeError('AUTH_FAILED', `The client certificate "${subject}" from ${login.address} ${reason}.`);
  // A resumed TLS session keeps the verdict of its first handshake, so the date is checked here.
  if (expiresMs < login.nowMs) throw refused(`expired on ${new Date(expiresMs).toISOString().slice(0, 10)}`);
  if (fault !== undefined) throw refused(`is not a valid client certificate of this site's CA (${fault})`);
  if (device === undefined) throw refused('is not a device certificate');
  if (login.username && login.username !== device.name) throw refused(`is not for the username "${login.username}"`);
  const identity: Identity = { username: device.name, role: 'device', issue: device.issue };
  if (!authenticator.isCurrent(identity)) throw refused('was revoked');
  // Require the certificate recorded in the account. Every node has the CA key, so a stolen node could sign one for any device.
  if (authenticator.directory.records.get(device.name)?.certificate !== fingerprint)
    throw refused("is not the one in the device's account");
  return identity;
}

import { X509Certificate } from 'node:crypto';
import type { ConnectionOptions } from 'node:tls';
import type { DeviceTls } from './files.ts';
import { isSignedByAny, siteCasIn } from './site-ca.ts';

/** The server name (SNI) that makes a broker present its site certificate, because no user-supplied certificate covers it. */
const SITE_SERVER_NAME = 'site.lattice.invalid';

/** Options are cached, so that a simulated fleet shares one secure context. */
const cache = new WeakMap<DeviceTls, ConnectionOptions>();

/** Loaded on first use, so that a device without TLS does not pay for it in memory. */
const nodeTls = () => process.getBuiltinModule('node:tls');

export function tlsOptions(tls: DeviceTls): ConnectionOptions {
  const cached = cache.get(tls);
  if (cached !== undefined) return cached;
  const siteCas = siteCasIn(tls.ca ?? '');
  // Send no placeholder server name if the bundle has another CA, because Node would check that CA's certificates against it.
  const hasOtherCa = (tls.ca?.match(/-BEGIN CERTIFICATE-/g)?.length ?? 0) > siteCas.length;
  const servername = hasOtherCa ? '' : SITE_SERVER_NAME;
  const options = { ...verifying(tls, siteCas), ...(siteCas.length > 0 && { servername }) };
  cache.set(tls, options);
  return options;
}

/** Options for OTA downloads, which also trust the public CAs: releases are signed, and a proxy may serve them. */
export function downloadTlsOptions({ ca }: DeviceTls): ConnectionOptions {
  return verifying({ ca: ca && [ca, ...nodeTls().getCACertificates()].join('\n') }, siteCasIn(ca ?? ''));
}

/**
 * OpenSSL verifies the chain, the dates and the serverAuth usage, which device certificates lack. A site CA signs only the site's
 * own servers, so their address, which DHCP or NAT may change, is not checked. With any other CA, the host name must match.
 */
function verifying(tls: DeviceTls, siteCas: readonly X509Certificate[]): ConnectionOptions {
  return {
    secureContext: nodeTls().createSecureContext(tls),
    checkServerIdentity: (host, peer) =>
      isSignedByAny(new X509Certificate(peer.raw), siteCas) ? undefined : nodeTls().checkServerIdentity(host, peer),
  };
}

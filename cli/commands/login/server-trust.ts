import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { isIP } from 'node:net';
import { connect } from 'node:tls';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { hostOf } from '../../../core/net/index.ts';
import { trustCa } from '../../../core/net/tls/index.ts';

const TIMEOUT_MS = 10_000;

/**
 * Makes the server at an https:// URL trusted before a password goes to it. Without an `expected` CA, a root that the system does not
 * know is trusted on first use, as SSH does with a host key; its fingerprint is returned. Throws UNREACHABLE, CERTIFICATE_INVALID.
 */
export async function trustServer(url: URL, expected: string | undefined): Promise<string | undefined> {
  if (expected !== undefined) trustCa(expected);
  const first = await handshake(url);
  if (first.fault === undefined) return undefined;
  if (expected !== undefined) {
    const advice = 'Check --ca-file and the address. If the site was set up again, run `lattice logout` first.';
    throw new LatticeError(
      'CERTIFICATE_INVALID',
      `${url.origin} is not verified by the expected CA (${first.fault}). ${advice}`,
    );
  }
  trustCa(String(first.root));
  const { fault } = await handshake(url);
  if (fault === undefined) return first.root.fingerprint256;
  const advice = 'Use an address of the node or its --advertise name, or give the CA with --ca-file.';
  throw new LatticeError('CERTIFICATE_INVALID', `The certificate of ${url.origin} is invalid (${fault}). ${advice}`);
}

const isTlsError = (error: unknown): boolean => error instanceof Error && 'library' in error;

/** False only if the port responds with something other than TLS. */
export function hasTls(url: URL): Promise<boolean> {
  return handshake(url).then(
    () => true,
    ({ cause }) => !isTlsError(cause),
  );
}

async function handshake({ href, port, origin }: URL): Promise<{ root: X509Certificate; fault: string | undefined }> {
  const host = hostOf(href);
  const socket = connect({
    host,
    port: Number(port || 443),
    rejectUnauthorized: false,
    ...(isIP(host) === 0 && { servername: host }),
  });
  socket.setTimeout(TIMEOUT_MS, () => socket.destroy(new Error('no response')));
  try {
    await once(socket, 'secureConnect');
    let root = socket.getPeerCertificate(true);
    while (root.issuerCertificate !== undefined && root.issuerCertificate !== root) root = root.issuerCertificate;
    return {
      root: new X509Certificate(root.raw),
      fault: socket.authorized ? undefined : String(socket.authorizationError),
    };
  } catch (cause) {
    const reason = isTlsError(cause)
      ? `no TLS on this port. To log in without encryption, use ${origin.replace('https:', 'http:')} --unencrypted`
      : messageOf(cause);
    throw new LatticeError('UNREACHABLE', `${origin}: ${reason}.`, { cause });
  } finally {
    socket.destroy();
  }
}

import { createHash, createPublicKey, type KeyObject, X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { type ConnectionOptions, type PeerCertificate, TLSSocket } from 'node:tls';
import { z } from 'zod';

/*
 * The hash of a peer's public key. Peers pin keys because a certificate does not prove a node's name: every node, even a removed
 * one, holds the CA's key.
 */
export const keyPinSchema = z.string().regex(/^[A-Za-z0-9+/]{43}=$/, 'must be the SHA-256 of a public key, in base64');

/** The SHA-256 of a public key's SubjectPublicKeyInfo, in base64 (RFC 7469, 2.4). Takes a key or a certificate as PEM. */
export function keyPinOf(key: string | KeyObject): string {
  const publicKey = typeof key === 'string' ? createPublicKey(key) : key;
  return createHash('sha256')
    .update(publicKey.export({ type: 'spki', format: 'der' }))
    .digest('base64');
}

/** Undefined unless the other end presented a certificate of a trusted CA. */
export function peerKeyPin(socket: Socket): string | undefined {
  return socket instanceof TLSSocket && socket.authorized ? pinOfCertificate(socket.getPeerCertificate()) : undefined;
}

/** Client options that check the server's key instead of its host name. Without a pin, no certificate is accepted. */
export function pinnedTo(
  pin: string | undefined,
): Pick<ConnectionOptions, 'checkServerIdentity' | 'rejectUnauthorized'> {
  return {
    rejectUnauthorized: true,
    checkServerIdentity: (_host, certificate) =>
      pin !== undefined && pinOfCertificate(certificate) === pin
        ? undefined
        : Object.assign(new Error("the certificate's key is not pinned for this peer"), { code: 'ERR_TLS_KEY_PIN' }),
  };
}

function pinOfCertificate(certificate: Partial<PeerCertificate> | null): string | undefined {
  return certificate?.raw && keyPinOf(new X509Certificate(certificate.raw).publicKey);
}

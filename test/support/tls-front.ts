import { once } from 'node:events';
import { type AddressInfo, connect } from 'node:net';
import { pipeline } from 'node:stream';
import { createServer, type TlsOptions } from 'node:tls';
import type { CertificateRequest } from '../../core/net/tls/certificate-thread.ts';
import { generateKeys, issueCertificate } from '../../core/net/tls/index.ts';

/** A certificate and its key; by default a server's, from a new site CA. */
export async function siteCertificate(request: Partial<CertificateRequest> = {}) {
  const { publicKey, privateKey } = generateKeys();
  const { caKey = generateKeys().privateKey } = request;
  const issued = await issueCertificate({ unit: 'servers', name: 'server', publicKey, ...request, caKey });
  return { ...issued, key: privateKey, caKey };
}

/** Terminates TLS in front of a plaintext port on loopback. */
export async function tlsFront(options: TlsOptions, plainPort: number): Promise<{ port: number; close(): void }> {
  const server = createServer(options, (socket) => {
    pipeline(socket, connect(plainPort, '127.0.0.1'), socket, () => {});
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port, close: () => void server.close() };
}

import { X509Certificate } from 'node:crypto';
import { statSync } from 'node:fs';
import { Socket } from 'node:net';
import tls, { type SecureContextOptions, type TLSSocket } from 'node:tls';
import { type ErrorCode, LatticeError, messageOf } from '../errors/index.ts';
import { readPem } from '../files/index.ts';
import type { TlsConfig } from './config.ts';
import { coversHost, serverFile } from './site-certificates.ts';
import { readCas } from './trust.ts';

/** A TLS connection starts with a handshake record (RFC 8446, 5.1). Neither an MQTT CONNECT nor an HTTP method starts with this byte. */
const HANDSHAKE_RECORD = 0x16;
const HELLO_PIECE_BYTES = 512;

export const isTlsHello = (chunk: Buffer): boolean => chunk[0] === HANDSHAKE_RECORD;

/** The TCP socket that carries a connection. */
export const tcpSocketOf = (socket: Socket): Socket => (socket as { _parent?: Socket })._parent ?? socket;

export interface TlsAcceptorOptions {
  config: TlsConfig;
  /** Requests a client certificate; the socket's `authorized` says whether a configured CA signed it. */
  asksForCertificate?: boolean;
  handshakeTimeoutMs: number;
  /** For a failed handshake, and for files that cannot be reloaded. */
  warn(fields: { code: ErrorCode; address: string; reason: string }, message: string): void;
}

/** Picks the TLS server for the address that a client connected to. The servers never listen themselves. */
type ServerChoice = (localAddress: string) => tls.Server;

/** Runs the server's side of TLS on accepted sockets. It reloads changed certificate files for the next connection. */
export class TlsAcceptor {
  readonly isRequired: boolean;
  readonly #options: TlsAcceptorOptions;
  readonly #waiting = new WeakMap<Socket, (socket: TLSSocket) => void>();
  #fileVersions = '';
  #choose: ServerChoice | undefined;

  /** Undefined without a certificate. Throws CERTIFICATE_INVALID. */
  static of(config: TlsConfig | undefined, options: Omit<TlsAcceptorOptions, 'config'>): TlsAcceptor | undefined {
    return config?.certFile || config?.siteDir ? new TlsAcceptor({ ...options, config }) : undefined;
  }

  private constructor(options: TlsAcceptorOptions) {
    this.#options = options;
    this.isRequired = options.config.required;
    // Load the user's certificate now, so that a mistake stops the start. The site's certificate is loaded on first use.
    if (options.config.certFile !== undefined) this.#reload();
  }

  /** `hello`: the bytes that were already read from the socket. */
  accept(socket: Socket, hello: Buffer, onSecure: (socket: TLSSocket) => void): void {
    try {
      this.#reload();
    } catch (error) {
      const outcome = this.#choose === undefined ? 'refusing TLS connections' : 'keeping the previous one';
      this.#options.warn(
        { code: 'CERTIFICATE_INVALID', address: '', reason: messageOf(error) },
        `cannot load the certificate; ${outcome}`,
      );
    }
    if (this.#choose === undefined) return void socket.destroy();
    this.#waiting.set(socket, onSecure);
    // Read the address now so that Node caches it; it cannot be looked up after a failed handshake has closed the socket.
    void socket.remoteAddress;
    socket.pause().unshift(hello);
    socket.read = readPiece;
    this.#choose(socket.localAddress?.replace(/^::ffff:(?=.*\.)/, '') ?? '').emit('connection', socket);
  }

  #reload(): void {
    const { siteDir, certFile, keyFile, caFile } = this.#options.config;
    const site = siteDir && serverFile(siteDir);
    const versions = [site, certFile, keyFile, caFile].map((file) => file && versionOf(file)).join();
    if (versions === this.#fileVersions && this.#choose !== undefined) return;
    this.#fileVersions = versions;
    const ca = this.#options.asksForCertificate ? readCas(this.#options.config) || undefined : undefined;
    const identities = [
      ...(certFile && keyFile ? [loadIdentity(certFile, keyFile, ca)] : []),
      ...(site ? [loadIdentity(site, site, ca)] : []),
    ];
    // The user's certificate serves the hosts that it names; the site's serves the rest, such as the nodes' addresses.
    const indexFor = (host: string): number =>
      identities[0] && coversHost(identities[0].certificate, host) ? 0 : identities.length - 1;
    const servers = identities.map(({ material }) =>
      this.#server(material, (name) => identities[indexFor(name)]?.context),
    );
    this.#choose = (address) => servers[indexFor(address)] as tls.Server;
  }

  #server(material: SecureContextOptions, contextFor: (name: string) => tls.SecureContext | undefined): tls.Server {
    const { handshakeTimeoutMs, warn } = this.#options;
    const server = tls.createServer({
      ...material,
      requestCert: material.ca !== undefined,
      rejectUnauthorized: false,
      handshakeTimeout: handshakeTimeoutMs,
      SNICallback: (name, done) => done(null, contextFor(name)),
    });
    server.on('secureConnection', (socket) => this.#waiting.get(tcpSocketOf(socket))?.(socket));
    return server.on('tlsClientError', (error: Error & { reason?: string }, socket) => {
      const address = tcpSocketOf(socket).remoteAddress ?? 'unknown';
      warn({ code: 'TLS_FAILED', address, reason: error.reason ?? error.message }, 'TLS handshake failed');
      socket.destroy();
    });
  }
}

/**
 * Reads the TLS hello in small pieces. Node.js passes bytes that were read before the handshake to OpenSSL through a 1 KiB
 * buffer. If they fill it, as a hello with a post-quantum key share does, it adds one of 16 KiB for the life of the connection.
 */
function readPiece(this: Socket, bytes?: number): unknown {
  return Socket.prototype.read.call(this, bytes ?? Math.min(HELLO_PIECE_BYTES, this.readableLength));
}

function versionOf(file: string): string {
  const stats = statSync(file, { throwIfNoEntry: false });
  return `${stats?.ino}/${stats?.ctimeMs}/${stats?.size}`;
}

interface Identity {
  material: SecureContextOptions;
  context: tls.SecureContext;
  certificate: X509Certificate;
}

function loadIdentity(certFile: string, keyFile: string, ca: string | undefined): Identity {
  const material = { cert: readPem(certFile), key: readPem(keyFile), ca };
  try {
    return { material, context: tls.createSecureContext(material), certificate: new X509Certificate(material.cert) };
  } catch (cause) {
    throw new LatticeError('CERTIFICATE_INVALID', `${certFile} with ${keyFile}: ${messageOf(cause)}.`, { cause });
  }
}

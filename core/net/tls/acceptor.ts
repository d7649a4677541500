import { X509Certificate } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { Socket } from 'node:net';
import tls, { type SecureContextOptions, type TLSSocket } from 'node:tls';
import { type ErrorCode, LatticeError, messageOf } from '../../base/errors/index.ts';
import { readPem } from '../../base/files/index.ts';
import type { TlsConfig } from './config.ts';
import { type NextChunk, readHello, serverNameOf } from './hello.ts';
import { coversHost, rsaServerFile, serverFile } from './site-certificates.ts';
import { readCas } from './trust.ts';

const HELLO_PIECE_BYTES = 512;
/** RSA comes last, so that every client that supports ECDSA gets that certificate. RSA key exchange has no forward secrecy. */
const SITE_CIPHERS = ':+aRSA:!kRSA';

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

/** Picks the TLS server for the name that a client asks for, or the address that it connected to. The servers never listen themselves. */
type ServerChoice = (host: string) => tls.Server;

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

  /** `first`: the bytes that were already read from the socket. */
  accept(
    socket: Socket,
    first: Buffer,
    onSecure: (socket: TLSSocket) => void,
    next: NextChunk = (take) => socket.once('data', take),
  ): void {
    try {
      this.#reload();
    } catch (error) {
      const outcome = this.#choose === undefined ? 'refusing TLS connections' : 'keeping the previous one';
      this.#options.warn(
        { code: 'CERTIFICATE_INVALID', address: '', reason: messageOf(error) },
        `cannot load the certificate; ${outcome}`,
      );
    }
    const choose = this.#choose;
    if (choose === undefined) return void socket.destroy();
    this.#waiting.set(socket, onSecure);
    // Read the address now so that Node caches it; it cannot be looked up after a failed handshake has closed the socket.
    void socket.remoteAddress;
    const start = (hello: Buffer, host: string): void => {
      socket.pause().unshift(hello);
      socket.read = readPiece;
      choose(host).emit('connection', socket);
    };
    const { config, handshakeTimeoutMs } = this.#options;
    if (!config.certFile || !config.siteDir) return void start(first, '');
    // Node's SNICallback cannot make this choice: it replaces only the certificate that has the same type of key.
    readHello({ socket, first, next }, handshakeTimeoutMs, (hello) =>
      start(hello, serverNameOf(hello) ?? socket.localAddress?.replace(/^::ffff:(?=.*\.)/, '') ?? ''),
    );
  }

  #reload(): void {
    const { siteDir, certFile, keyFile, caFile } = this.#options.config;
    const siteFiles = siteDir ? [serverFile(siteDir), rsaServerFile(siteDir)] : [];
    const versions = [...siteFiles, certFile, keyFile, caFile].map((file) => file && versionOf(file)).join();
    if (versions === this.#fileVersions && this.#choose !== undefined) return;
    this.#fileVersions = versions;
    const ca = this.#options.asksForCertificate ? readCas(this.#options.config) || undefined : undefined;
    const identity = certFile && keyFile ? loadIdentity(certFile, keyFile) : undefined;
    const own = identity && this.#server({ ...identity, ca });
    const site = siteDir ? this.#server({ ...this.#siteIdentities(siteDir), ca }) : own;
    const certificate = identity && new X509Certificate(identity.cert);
    // The user's certificate serves the hosts that it names; the site's serves the rest, such as the nodes' addresses.
    this.#choose = (host) => (certificate && coversHost(certificate, host) ? own : site) as tls.Server;
  }

  /** The ECDSA certificate works without the RSA one. */
  #siteIdentities(siteDir: string): SecureContextOptions {
    const [ec, rsa] = [serverFile(siteDir), rsaServerFile(siteDir)];
    const pems = [loadIdentity(ec, ec).cert];
    try {
      if (existsSync(rsa)) pems.unshift(loadIdentity(rsa, rsa).cert);
    } catch (error) {
      this.#options.warn(
        { code: 'CERTIFICATE_INVALID', address: '', reason: messageOf(error) },
        'cannot load the RSA certificate',
      );
    }
    return { cert: pems, key: pems, ciphers: tls.DEFAULT_CIPHERS + SITE_CIPHERS };
  }

  #server(material: SecureContextOptions): tls.Server {
    const { handshakeTimeoutMs, warn } = this.#options;
    const server = tls.createServer({
      ...material,
      requestCert: material.ca !== undefined,
      rejectUnauthorized: false,
      handshakeTimeout: handshakeTimeoutMs,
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

function loadIdentity(certFile: string, keyFile: string): { cert: string; key: string } {
  const identity = { cert: readPem(certFile), key: readPem(keyFile) };
  try {
    tls.createSecureContext(identity);
    return identity;
  } catch (cause) {
    throw new LatticeError('CERTIFICATE_INVALID', `${certFile} with ${keyFile}: ${messageOf(cause)}.`, { cause });
  }
}

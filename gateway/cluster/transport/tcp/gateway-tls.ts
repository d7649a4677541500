import { constants, hkdfSync } from 'node:crypto';
import { connect, createSecureContext, createServer, type SecureContext, type Server, type TLSSocket } from 'node:tls';
import { peerKeyPin, pinnedTo, type TlsMaterial } from '../../../../core/net/links/index.ts';
import type { GatewayIdentity } from '../types.ts';

/** A gateway's certificate, key and CA, and the key pins of its site's gateways by name. */
export interface GatewayCertificates extends TlsMaterial {
  keyPins: Readonly<Record<string, string>>;
}

/** What a peer must prove that it has: a pre-shared key, or the private key for a pinned public key. With neither, it cannot connect. */
export interface Credential {
  psk?: Buffer | undefined;
  keyPin?: string | undefined;
}

/** Only SHA-256 ciphers, because OpenSSL binds a pre-shared key to that hash. It always adds an ephemeral key exchange (psk_dhe_ke). */
const PROTOCOL = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256' } as const;

/** Derives the pre-shared key from a site key or a secret of two sites (RFC 5869), to keep it separate from other uses. */
export function transportKey(secret: string): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, '', 'lattice/gateway-transport/tls-psk/v1', 32));
}

export function isSameCredential(one: Credential, other: Credential): boolean {
  return one.keyPin === other.keyPin && (one.psk && other.psk ? one.psk.equals(other.psk) : one.psk === other.psk);
}

/** TLS 1.3 for both ends of a gateway's connections: with pinned certificates, or with pre-shared keys. */
export class GatewayTls {
  readonly #own: GatewayIdentity;
  readonly #siteKey: string;
  readonly #certificates: GatewayCertificates | undefined;
  readonly #context: SecureContext;
  readonly #offeredKeys = new WeakMap<TLSSocket, Buffer | undefined>();

  constructor(own: GatewayIdentity, siteKey: string, certificates: GatewayCertificates | undefined) {
    this.#own = own;
    this.#siteKey = siteKey;
    this.#certificates = certificates;
    this.#context = createSecureContext(this.#contextOptions);
  }

  /**
   * The credential expected from a gateway. `secret` is a peer-specific key, if any. With certificates, the site key is never
   * accepted.
   */
  credentialOf({ site, name }: GatewayIdentity, secret?: string): Credential {
    if (this.#certificates === undefined) return { psk: transportKey(secret ?? this.#siteKey) };
    if (site !== this.#own.site) return secret === undefined ? {} : { psk: transportKey(secret) };
    const { keyPins } = this.#certificates;
    return Object.hasOwn(keyPins, name) ? { keyPin: keyPins[name] } : {};
  }

  /** The socket emits `secureConnect` once the listener has proven the credential. */
  connect(host: string, port: number, { psk, keyPin }: Credential): TLSSocket {
    const identity = `${this.#own.site}/${this.#own.name}`;
    // Check the key pin even with a pre-shared key: a server may ignore that key and present a certificate, which must then be
    // rejected.
    return connect({
      host,
      port,
      secureContext: this.#context,
      ...pinnedTo(keyPin),
      ...(psk && { pskCallback: () => ({ psk, identity }) }),
    });
  }

  /** `onSecure` gets the credential that the dialer proved, which the caller must check against the name that it then claims. */
  createServer(
    handshakeTimeout: number,
    expectedOf: (dialer: GatewayIdentity) => Credential,
    onSecure: (socket: TLSSocket, proven: Credential | undefined) => void,
  ): Server {
    const options = {
      ...this.#contextOptions,
      handshakeTimeout,
      requestCert: this.#certificates !== undefined,
      // Node.js would also reject a dialer that has a pre-shared key instead of a certificate, so the check is made below.
      rejectUnauthorized: false,
      // Disable session tickets: a resumed session would look like proof of whichever pre-shared key the client named.
      secureOptions: constants.SSL_OP_NO_TICKET,
      pskCallback: (socket: TLSSocket, identity: string) => {
        const [site = '', name = ''] = identity.split('/');
        const { psk } = expectedOf({ site, name });
        this.#offeredKeys.set(socket, psk);
        return psk ?? null;
      },
    };
    return createServer(options, (socket) => {
      // OpenSSL reports a handshake with a pre-shared key as a reused session.
      const psk = socket.isSessionReused() ? this.#offeredKeys.get(socket) : undefined;
      if (options.requestCert && !socket.authorized && psk === undefined) return void socket.destroy();
      const keyPin = peerKeyPin(socket);
      onSecure(socket, psk || keyPin ? { psk, keyPin } : undefined);
    });
  }

  /** An empty `ca` keeps Node from loading and trusting the public CAs. */
  get #contextOptions() {
    const { cert, key, ca = [] } = this.#certificates ?? {};
    return { ...PROTOCOL, cert, key, ca };
  }
}

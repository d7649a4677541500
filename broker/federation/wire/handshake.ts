import { createHmac, hkdfSync } from 'node:crypto';
import { equalSecrets } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { PROTOCOL_VERSION, versionMismatch } from '../../../core/protocol/index.ts';
import { type ControlFrame, helloDetailsSchema } from './control.ts';
import { linkProtocolError } from './protocol.ts';

export interface LinkIdentity {
  node: string;
  incarnation: string;
  nonce: string;
  /** A leaf forwards no transit traffic. */
  isLeaf: boolean;
  accepts: readonly string[];
}

export interface HandshakeStep {
  send: ControlFrame[];
  /** Set once both ends are authenticated. */
  peer?: LinkIdentity;
  /** The handshake failed; `send` holds the refusal for the peer. */
  refused?: LatticeError;
}

export interface HandshakeOptions {
  /** The dialer sends first. */
  role: 'dialer' | 'listener';
  own: LinkIdentity;
  key: Buffer;
  /** Returns a reason to refuse the peer, if there is one. */
  objection: (peer: LinkIdentity) => string | undefined;
}

/** Derives the link key by HKDF-SHA256 (RFC 5869), to separate it from other uses of the site key. */
export function linkKey(siteKey: string): Buffer {
  return Buffer.from(hkdfSync('sha256', siteKey, '', 'lattice/link/v1', 32));
}

/**
 * Mutual challenge-response authentication: HELLO (dialer), CHALLENGE (with the listener's proof), AUTH (the dialer's proof),
 * WELCOME. A proof is an HMAC-SHA256 over the version, the role and both identities, including nonces, so it cannot be replayed or reflected.
 * Does no I/O.
 */
export class Handshake {
  readonly #options: HandshakeOptions;
  #peer: LinkIdentity | undefined;
  #claimed: string | undefined;

  constructor(options: HandshakeOptions) {
    this.#options = options;
  }

  /** The peer's id, possibly unverified. */
  get claimed(): string | undefined {
    return this.#claimed;
  }

  begin(): ControlFrame[] {
    if (this.#options.role === 'listener') return [];
    return [{ type: 'hello', protocol: PROTOCOL_VERSION, ...this.#introduction() }];
  }

  on(frame: ControlFrame): HandshakeStep {
    const { role } = this.#options;
    if (frame.type === 'refuse') {
      const text = `The remote broker refused the link: ${frame.reason}`;
      return { send: [], refused: new LatticeError(frame.code, text) };
    }
    if (role === 'listener' && frame.type === 'hello' && this.#peer === undefined) return this.#onHello(frame);
    if (role === 'listener' && frame.type === 'auth' && this.#peer !== undefined) {
      return this.#onAuth(frame.proof, this.#peer);
    }
    if (role === 'dialer' && frame.type === 'challenge' && this.#peer === undefined) return this.#onChallenge(frame);
    if (role === 'dialer' && frame.type === 'welcome' && this.#peer !== undefined)
      return { send: [], peer: this.#peer };
    return refusal(linkProtocolError(`Unexpected "${frame.type}" frame in the handshake.`));
  }

  #onHello(frame: Extract<ControlFrame, { type: 'hello' }>): HandshakeStep {
    const mismatch = versionMismatch('broker', frame.protocol);
    if (mismatch !== undefined) return refusal(linkProtocolError(mismatch));
    const details = helloDetailsSchema.safeParse(frame);
    if (!details.success) return refusal(linkProtocolError('HELLO lacks its node, incarnation or nonce.'));
    this.#claimed = details.data.node;
    const objection = this.#options.objection(details.data);
    if (objection !== undefined) return refusal(new LatticeError('LINK_REFUSED', objection));
    this.#peer = details.data;
    const proof = this.#proof('listener', details.data);
    return { send: [{ type: 'challenge', ...this.#introduction(), proof }] };
  }

  #onChallenge(frame: Extract<ControlFrame, { type: 'challenge' }>): HandshakeStep {
    const { type: _type, proof, ...peer } = frame;
    this.#claimed = peer.node;
    const objection = this.#options.objection(peer);
    if (objection !== undefined) return refusal(new LatticeError('LINK_REFUSED', objection));
    if (!equalSecrets(proof, this.#proof('listener', peer))) return wrongSecret(peer.node);
    this.#peer = peer;
    return { send: [{ type: 'auth', proof: this.#proof('dialer', peer) }] };
  }

  #onAuth(proof: string, peer: LinkIdentity): HandshakeStep {
    if (!equalSecrets(proof, this.#proof('dialer', peer))) return wrongSecret(peer.node);
    // Check the peer again, because it may have been removed since its HELLO.
    const objection = this.#options.objection(peer);
    if (objection !== undefined) return refusal(new LatticeError('LINK_REFUSED', objection));
    return { send: [{ type: 'welcome' }], peer };
  }

  #introduction(): Omit<LinkIdentity, 'accepts'> & { accepts: string[] } {
    return { ...this.#options.own, accepts: [...this.#options.own.accepts] };
  }

  #proof(prover: 'dialer' | 'listener', peer: LinkIdentity): string {
    const { role, own, key } = this.#options;
    const [dialer, listener] = role === 'dialer' ? [own, peer] : [peer, own];
    const ends = [dialer, listener].map((end) => [end.node, end.incarnation, end.nonce, end.isLeaf, end.accepts]);
    return createHmac('sha256', key)
      .update(JSON.stringify([PROTOCOL_VERSION, prover, ends]))
      .digest('base64');
  }
}

function wrongSecret(node: string): HandshakeStep {
  return refusal(new LatticeError('LINK_REFUSED', `The link secret of ${node} does not match.`));
}

function refusal(error: LatticeError): HandshakeStep {
  const code = error.code === 'LINK_REFUSED' ? 'LINK_REFUSED' : 'LINK_PROTOCOL';
  return { send: [{ type: 'refuse', code, reason: error.message.slice(0, 500) }], refused: error };
}

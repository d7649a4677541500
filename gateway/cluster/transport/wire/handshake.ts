import { createHash, createHmac, hkdfSync } from 'node:crypto';
import { z } from 'zod';
import { equalSecrets } from '../../../../core/auth/index.ts';
import { LatticeError } from '../../../../core/errors/index.ts';
import {
  negotiateVersion,
  type VersionRange,
  versionMismatch,
  versionTranscript,
} from '../../../../core/protocol/index.ts';
import type { GatewayIdentity } from '../types.ts';
import { frameFault, TRANSPORT_PROTOCOL_VERSIONS } from './protocol.ts';

const REASON_CHARS_MAX = 500;
const name = z.string().min(1).max(64);
const identity = { site: name, name };
const nonce = z.string().min(16).max(64);
const proof = z.string().max(64);

/** Read in two steps: what speaks another version may look different behind its number. */
const helloSchema = z.looseObject({ type: z.literal('hello'), version: z.int(), versionMax: z.int().optional() });
const helloDetailsSchema = z.object({ ...identity, nonce, to: z.object(identity) });
const handshakeSchema = z.discriminatedUnion('type', [
  helloSchema,
  // Chosen from HELLO's `version` to `versionMax`; absent means the lowest.
  z.object({ type: z.literal('challenge'), version: z.int().optional(), nonce, proof }),
  z.object({ type: z.literal('auth'), proof }),
  z.object({ type: z.literal('welcome') }),
  z.object({ type: z.literal('refuse'), reason: z.string().max(REASON_CHARS_MAX) }),
]);
export type HandshakeFrame = z.infer<typeof handshakeSchema>;

/** Keys of 32 bytes, one for each direction of one connection. */
export interface SessionKeys {
  send: Buffer;
  receive: Buffer;
}

export interface HandshakeStep {
  send: HandshakeFrame[];
  /** Both ends have proven that they hold the key; `send` still goes out in the open. */
  established?: { peer: GatewayIdentity; keys: SessionKeys; version: number };
  /** The connection is not to be; what tells the other end why is in `send`. */
  refused?: LatticeError;
}

interface HandshakeOptions {
  own: GatewayIdentity;
  /** Never the same twice. */
  nonce: string;
  /** Default: those of this release. */
  versions?: VersionRange;
}

export interface DialerOptions extends HandshakeOptions {
  peer: GatewayIdentity;
  key: Buffer;
}

export interface ListenerOptions extends HandshakeOptions {
  /** The key of a gateway that may connect; undefined for all others. */
  keyOf: (peer: GatewayIdentity) => Buffer | undefined;
}

/** The key of all connections between gateways of a site, HKDF-SHA256 (RFC 5869) of the site key, so that it is of no other use. */
export function transportKey(siteKey: string): Buffer {
  return Buffer.from(hkdfSync('sha256', siteKey, '', 'lattice/gateway-transport/v1', 32));
}

export function encodeHandshake(frame: HandshakeFrame): Buffer {
  return Buffer.from(JSON.stringify(frame));
}

/** Throws PEER_FRAME_INVALID. */
export function decodeHandshake(content: Buffer): HandshakeFrame {
  let json: unknown;
  try {
    json = JSON.parse(content.toString('utf8'));
  } catch (cause) {
    throw frameFault('A handshake frame is not JSON.', cause);
  }
  const parsed = handshakeSchema.safeParse(json);
  if (!parsed.success) throw frameFault('Invalid handshake frame.', parsed.error);
  return parsed.data;
}

/**
 * Mutual authentication by challenge and response: HELLO (dialer, with whom it wants), CHALLENGE (listener, with its proof),
 * AUTH (the dialer's proof), WELCOME. A proof is HMAC-SHA256 over the prover's role, the version and both ends' sites, names
 * and nonces, so that it holds for one end of one connection only. Pure: frames in, frames out.
 */
export class DialerHandshake {
  readonly #options: DialerOptions;
  #established: HandshakeStep['established'];

  constructor(options: DialerOptions) {
    this.#options = options;
  }

  begin(): HandshakeFrame {
    const { own, peer, nonce, versions = TRANSPORT_PROTOCOL_VERSIONS } = this.#options;
    return { type: 'hello', version: versions.min, versionMax: versions.max, ...own, nonce, to: peer };
  }

  on(frame: HandshakeFrame): HandshakeStep {
    const { own, peer, nonce, key, versions = TRANSPORT_PROTOCOL_VERSIONS } = this.#options;
    if (frame.type === 'refuse') return { send: [], refused: peerRefused(`${peer.name} refused: ${frame.reason}`) };
    if (frame.type === 'challenge' && this.#established === undefined) {
      const { version = versions.min } = frame;
      const chosen = { min: version, max: version };
      if (negotiateVersion(versions, chosen) === undefined) return noCommonVersion(versions, chosen);
      const session = new Session(key, { ...own, nonce, offer: versions }, { ...peer, nonce: frame.nonce, version });
      if (!equalSecrets(frame.proof, session.proof('listener')))
        return refusal(`${peer.name} has the key of another site.`);
      const [send, receive] = session.keys();
      this.#established = { peer, keys: { send, receive }, version };
      return { send: [{ type: 'auth', proof: session.proof('dialer') }] };
    }
    if (frame.type === 'welcome' && this.#established !== undefined)
      return { send: [], established: this.#established };
    return outOfPlace(frame);
  }
}

/** The other end of DialerHandshake. */
export class ListenerHandshake {
  readonly #options: ListenerOptions;
  #dialer: { peer: GatewayIdentity; session: Session } | undefined;

  constructor(options: ListenerOptions) {
    this.#options = options;
  }

  on(frame: HandshakeFrame): HandshakeStep {
    if (frame.type === 'refuse') return { send: [], refused: peerRefused(`A dialer refused: ${frame.reason}`) };
    if (frame.type === 'hello' && this.#dialer === undefined) return this.#onHello(frame);
    if (frame.type !== 'auth' || this.#dialer === undefined) return outOfPlace(frame);
    const { peer, session } = this.#dialer;
    if (!equalSecrets(frame.proof, session.proof('dialer')))
      return refusal(`${peer.name} has the key of another site.`);
    const [receive, send] = session.keys();
    return { send: [{ type: 'welcome' }], established: { peer, keys: { send, receive }, version: session.version } };
  }

  #onHello(frame: z.infer<typeof helloSchema>): HandshakeStep {
    const { own, nonce, keyOf, versions = TRANSPORT_PROTOCOL_VERSIONS } = this.#options;
    const offer = { min: frame.version, max: frame.versionMax ?? frame.version };
    const version = negotiateVersion(versions, offer);
    if (version === undefined) return noCommonVersion(versions, offer);
    const details = helloDetailsSchema.safeParse(frame);
    if (!details.success) return refusal('HELLO lacks a valid sender or recipient.');
    const { to, site, name } = details.data;
    if (to.site !== own.site || to.name !== own.name) {
      return refusal(`This is ${own.name} of site ${own.site}, not ${to.name} of site ${to.site}.`);
    }
    const peer = { site, name };
    const key = keyOf(peer);
    if (key === undefined) return refusal(`${name} of site ${site} is not a peer here.`);
    const session = new Session(key, { ...peer, nonce: details.data.nonce, offer }, { ...own, nonce, version });
    this.#dialer = { peer, session };
    return { send: [{ type: 'challenge', version, nonce, proof: session.proof('listener') }] };
  }
}

interface End extends GatewayIdentity {
  nonce: string;
}

/** What follows from the key and what both ends said. */
class Session {
  readonly version: number;
  readonly #key: Buffer;
  readonly #transcript: string;

  constructor(key: Buffer, dialer: End & { offer: VersionRange }, listener: End & { version: number }) {
    this.version = listener.version;
    this.#key = key;
    const ends = [dialer, listener].map((end) => [end.site, end.name, end.nonce]);
    this.#transcript = JSON.stringify([versionTranscript(dialer.offer, listener.version), ends]);
  }

  proof(prover: 'dialer' | 'listener'): string {
    return createHmac('sha256', this.#key).update(`${prover} ${this.#transcript}`).digest('base64');
  }

  /** Of what the dialer sends, and of what the listener sends. */
  keys(): [Buffer, Buffer] {
    const salt = createHash('sha256').update(this.#transcript).digest();
    const keyOf = (sender: string) => Buffer.from(hkdfSync('sha256', this.#key, salt, `sent by the ${sender}`, 32));
    return [keyOf('dialer'), keyOf('listener')];
  }
}

function noCommonVersion(own: VersionRange, peer: VersionRange): HandshakeStep {
  return refusal(`This gateway supports protocol ${versionMismatch(own, peer)}`);
}

function outOfPlace(frame: HandshakeFrame): HandshakeStep {
  return refusal(`Unexpected "${frame.type}" frame in the handshake.`);
}

function refusal(reason: string): HandshakeStep {
  return { send: [{ type: 'refuse', reason: reason.slice(0, REASON_CHARS_MAX) }], refused: peerRefused(reason) };
}

function peerRefused(reason: string): LatticeError {
  return new LatticeError('PEER_REFUSED', reason);
}

// Noise_IK_25519_AESGCM_SHA256. Names and section numbers are those of revision 34: https://noiseprotocol.org/noise.html
import { createHash, hkdfSync } from 'node:crypto';
import { type Channel, decrypt, encrypt, KEY_BYTES, KeyPair, TAG_BYTES } from './cipher.ts';

const NAME = 'Noise_IK_25519_AESGCM_SHA256';
const PROLOGUE = 'lattice hub';
const MESSAGE_BYTES_MAX = 65_535;
const PAYLOAD_AT = 2 * KEY_BYTES + TAG_BYTES;

/** Section 5.2. IK mixes in a new key before each encryption, so the nonce is always zero. */
class SymmetricState {
  #hash: Buffer = Buffer.concat([Buffer.from(NAME)], KEY_BYTES);
  #chainingKey = this.#hash;
  #key: Buffer = Buffer.of();

  constructor(responderKey: Buffer) {
    this.mixHash(Buffer.from(PROLOGUE));
    this.mixHash(responderKey);
  }

  mixHash(data: Buffer): Buffer {
    this.#hash = createHash('sha256').update(this.#hash).update(data).digest();
    return data;
  }

  mixKey(shared: Buffer): void {
    [this.#chainingKey, this.#key] = this.#hkdf(shared);
  }

  encryptAndHash(plain: Buffer): Buffer {
    return this.mixHash(encrypt(this.#key, 0n, plain, this.#hash));
  }

  decryptAndHash(bytes: Buffer): Buffer {
    const plain = decrypt(this.#key, 0n, bytes, this.#hash);
    this.mixHash(bytes);
    return plain;
  }

  split(): [Buffer, Buffer] {
    return this.#hkdf(Buffer.of());
  }

  #hkdf(input: Buffer): [Buffer, Buffer] {
    const output = Buffer.from(hkdfSync('sha256', input, this.#chainingKey, '', 2 * KEY_BYTES));
    return [output.subarray(0, KEY_BYTES), output.subarray(KEY_BYTES)];
  }
}

/** The site's side of a handshake. `finish` throws unless the response is authentic. */
export interface Initiated {
  message: Buffer;
  finish(response: Buffer): { channel: Channel; plain: Buffer };
}

/** The hub's side of a handshake. */
export interface Accepted {
  publicKey: Buffer;
  payload: Buffer;
  respond(plain: Buffer): { channel: Channel; response: Buffer };
}

/** Starts the IK handshake pattern (section 7.5): `-> e, es, s, ss` and `<- e, ee, se`. */
export function initiate(own: KeyPair, hubKey: Buffer, payload: Buffer): Initiated {
  const [state, ephemeral] = [new SymmetricState(hubKey), new KeyPair()];
  state.mixHash(ephemeral.publicKey);
  state.mixKey(ephemeral.dh(hubKey));
  const identity = state.encryptAndHash(own.publicKey);
  state.mixKey(own.dh(hubKey));
  return {
    message: Buffer.concat([ephemeral.publicKey, identity, state.encryptAndHash(payload)]),
    finish(response) {
      const theirs = state.mixHash(response.subarray(0, KEY_BYTES));
      state.mixKey(ephemeral.dh(theirs));
      state.mixKey(own.dh(theirs));
      return { plain: state.decryptAndHash(response.subarray(KEY_BYTES)), channel: channelOf(...state.split()) };
    },
  };
}

/** Reads the first message of the IK pattern. Throws unless it is authentic. */
export function accept(hub: KeyPair, message: Buffer): Accepted {
  const state = new SymmetricState(hub.publicKey);
  const theirs = state.mixHash(message.subarray(0, KEY_BYTES));
  state.mixKey(hub.dh(theirs));
  const publicKey = state.decryptAndHash(message.subarray(KEY_BYTES, PAYLOAD_AT));
  state.mixKey(hub.dh(publicKey));
  return {
    publicKey,
    payload: state.decryptAndHash(message.subarray(PAYLOAD_AT)),
    respond(plain) {
      const ephemeral = new KeyPair();
      state.mixHash(ephemeral.publicKey);
      state.mixKey(ephemeral.dh(theirs));
      state.mixKey(ephemeral.dh(publicKey));
      const response = Buffer.concat([ephemeral.publicKey, state.encryptAndHash(plain)]);
      const [up, down] = state.split();
      return { response, channel: channelOf(down, up) };
    },
  };
}

function channelOf(sendKey: Buffer, receiveKey: Buffer): Channel {
  return {
    encrypt: (counter, plain) => eachMessage(encrypt, sendKey, counter, plain, MESSAGE_BYTES_MAX - TAG_BYTES),
    decrypt: (counter, bytes) => eachMessage(decrypt, receiveKey, counter, bytes, MESSAGE_BYTES_MAX),
  };
}

/**
 * Encrypts or decrypts a body in chunks of `fullBytes`, one Noise message each. The last chunk is always shorter, even if empty, so
 * truncation at a chunk boundary is detected. Nonces derive from the request's `counter` (Noise specification, section 11.4), since a lost
 * request would put implicitly counted nonces out of step.
 */
function eachMessage(apply: typeof encrypt, key: Buffer, counter: number, body: Buffer, fullBytes: number): Buffer {
  const parts: Buffer[] = [];
  for (let at = 0, nonce = BigInt(counter) << 32n; at <= body.length; at += fullBytes)
    parts.push(apply(key, nonce++, body.subarray(at, at + fullBytes)));
  return Buffer.concat(parts);
}

// The handshake has the shape of Noise's IK pattern. The site knows the hub's static key, and sends its own encrypted. Both add an
// ephemeral key, so a session's keys exist in two processes only, and its counter can start at zero without a clock or a disk.
import { z } from 'zod';
import { isMeshName } from '../protocol/index.ts';
import { decrypt, deriveKey, encrypt, KEY_BYTES, KeyPair, TAG_BYTES } from './cipher.ts';

/** The first byte of a request. */
export const REQUEST = { hello: 1, sections: 2 } as const;
export const TICKET_BYTES = 8;
/** A request of sections begins with its type, its session's ticket and a counter. */
export const HEADER_BYTES = 1 + TICKET_BYTES + 4;
/** The HTTP status that asks for a new handshake. */
export const SESSION_GONE = 410;
const STATIC_AT = 1 + KEY_BYTES;
const HELLO_AT = STATIC_AT + KEY_BYTES + TAG_BYTES;

const name = z.string().refine(isMeshName);
const helloSchema = z.object({ name, id: name, node: name, secret: z.string().optional() });
export type Hello = z.infer<typeof helloSchema>;

export interface SessionKeys {
  up: Buffer;
  down: Buffer;
}

export interface Greeting {
  hello: Hello;
  /** The sender has proved that it holds the private key. */
  publicKey: string;
  respond(plain: Buffer): { keys: SessionKeys; response: Buffer };
}

const keysOf = (key: Buffer): SessionKeys => ({ up: deriveKey(key, 'up'), down: deriveKey(key, 'down') });

/** The site's side. `finish` throws unless the owner of `hubKey` responded to this very request. */
export function greet(own: KeyPair, hubKey: Buffer, hello: Hello) {
  const ephemeral = new KeyPair();
  const first = ephemeral.mix(Buffer.concat([hubKey, ephemeral.publicKey]), hubKey);
  const second = own.mix(Buffer.concat([first, own.publicKey]), hubKey);
  return {
    request: Buffer.concat([
      Buffer.of(REQUEST.hello),
      ephemeral.publicKey,
      encrypt(deriveKey(first, 'hello'), 0, own.publicKey),
      encrypt(deriveKey(second, 'hello'), 0, Buffer.from(JSON.stringify(hello))),
    ]),
    finish(response: Buffer): { keys: SessionKeys; plain: Buffer } {
      const theirs = response.subarray(0, KEY_BYTES);
      const keys = keysOf(own.mix(ephemeral.mix(Buffer.concat([second, theirs]), theirs), theirs));
      return { keys, plain: decrypt(keys.down, 0, response.subarray(KEY_BYTES)) };
    },
  };
}

/** The hub's side. Undefined if the request is invalid, or for another key. */
export function readGreeting(hub: KeyPair, request: Buffer): Greeting | undefined {
  try {
    const theirs = request.subarray(1, STATIC_AT);
    const first = hub.mix(Buffer.concat([hub.publicKey, theirs]), theirs);
    const site = decrypt(deriveKey(first, 'hello'), 0, request.subarray(STATIC_AT, HELLO_AT));
    const second = hub.mix(Buffer.concat([first, site]), site);
    const text = decrypt(deriveKey(second, 'hello'), 0, request.subarray(HELLO_AT)).toString();
    return {
      hello: helloSchema.parse(JSON.parse(text)),
      publicKey: site.toString('base64url'),
      respond(plain) {
        const ephemeral = new KeyPair();
        const keys = keysOf(ephemeral.mix(ephemeral.mix(Buffer.concat([second, ephemeral.publicKey]), theirs), site));
        return { keys, response: Buffer.concat([ephemeral.publicKey, encrypt(keys.down, 0, plain)]) };
      },
    };
  } catch {
    return undefined;
  }
}

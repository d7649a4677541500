// The handshake between a site and its hub. The site knows the hub's public key, and sends its own encrypted. Both add an ephemeral key, so
// every session has new keys, and its message counter can start at zero without ever reusing a nonce under the same key.
import { z } from 'zod';
import { isMeshName } from '../protocol/index.ts';
import type { KeyPair } from './cipher.ts';
import { type Accepted, accept, initiate } from './noise.ts';

/** The first byte of a request. `hello` is also the link's version, so raise it when a message changes. Never use 1 again. */
export const REQUEST = { sections: 2, hello: 3 } as const;
export const TICKET_BYTES = 8;
/** The header size of each request after the handshake: a type byte, the ticket that identifies the session, and a request counter. */
export const HEADER_BYTES = 1 + TICKET_BYTES + 4;
/** The HTTP status that asks for a new handshake. */
export const SESSION_GONE = 410;

const name = z.string().refine(isMeshName);
const helloSchema = z.object({
  name,
  id: name,
  node: name,
  secret: z.string().optional(),
});
export type Hello = z.infer<typeof helloSchema>;

export interface Greeting extends Pick<Accepted, 'respond'> {
  hello: Hello;
  /** The sender's public key. The handshake proves that the key's owner made the hello, but someone else may have replayed it. */
  publicKey: string;
}

/** Starts a handshake on the site's side. */
export function greet(own: KeyPair, hubKey: Buffer, hello: Hello) {
  const { message, finish } = initiate(own, hubKey, Buffer.from(JSON.stringify(hello)));
  return { request: Buffer.concat([Buffer.of(REQUEST.hello), message]), finish };
}

/** Reads a site's hello on the hub's side. Undefined if the request is invalid, or was encrypted for another hub's key. */
export function readGreeting(hub: KeyPair, request: Buffer): Greeting | undefined {
  try {
    const { payload, publicKey, respond } = accept(hub, request.subarray(1));
    return {
      hello: helloSchema.parse(JSON.parse(String(payload))),
      publicKey: publicKey.toString('base64url'),
      respond,
    };
  } catch {
    return undefined;
  }
}

import type { Answer, SentClaim } from './claim.ts';

export type ClaimEvent =
  | { type: 'connect'; clientId: string; connection: number; username: string; isClean: boolean }
  /** The connection ended, whether admitted or not. */
  | { type: 'gone'; clientId: string; connection: number }
  | { type: 'claims'; from: string; claims: readonly SentClaim[] }
  | { type: 'answers'; from: string; answers: readonly Answer[] }
  | { type: 'reachable'; joined: readonly string[]; left: readonly string[] }
  /** The clock stepped back; timestamps above `aboveMs` are invalid. */
  | { type: 'putBack'; aboveMs: number }
  | { type: 'tick' };

export type ClaimEffect =
  | { type: 'claim'; to: string; claims: SentClaim[] }
  | { type: 'answer'; to: string; answers: Answer[] }
  /** Admit the client. `holders` are the brokers that have a session for it. */
  | { type: 'admit'; clientId: string; connection: number; holders: string[] }
  /** Close the connection, which may not be admitted yet, since the client has connected at the broker `by`. */
  | { type: 'close'; clientId: string; connection: number; by: string }
  /** Migrate the session from `from`, which responded only after the client was admitted. */
  | { type: 'fetch'; clientId: string; from: string }
  /** The client started a clean session at another broker. */
  | { type: 'end'; clientId: string };

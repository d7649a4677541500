import { isMeshName } from '../../../core/protocol/index.ts';

/** MQTT forbids U+0000 in usernames and client ids [MQTT-1.5.3-2], so no client can forge another account's key. */
const SEPARATOR = '\0';

/**
 * Scopes a client id to its account. After authentication, every `clientId` inside the broker (Aedes, journal, wills, claims,
 * session moves) is this key. The ids `username` and `username/…` name their account already and are their own keys.
 */
export function sessionKey(username: string, clientId: string): string {
  const namesAccount = isMeshName(username) && clientId.split('/', 1)[0] === username;
  return namesAccount ? clientId : `${username}${SEPARATOR}${clientId}`;
}

/** The id that the client sent, for logs, error messages and `$SYS`. */
export function clientIdOf(key: string): string {
  return key.slice(key.indexOf(SEPARATOR) + 1);
}

export function accountOf(key: string): string {
  return key.split(key.includes(SEPARATOR) ? SEPARATOR : '/', 1)[0] as string;
}

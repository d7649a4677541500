import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { BridgeConfig } from '../config/bridge.ts';

/** CONNACK codes of MQTT 3.1.1 (3.2.2.3) and of MQTT 5 (3.2.2.2). */
const UNACCEPTABLE_VERSION = [1, 0x84];
const BAD_CREDENTIALS = [4, 5, 0x86, 0x87];
const BAD_CLIENT_ID = [2, 0x85];

export function connectFault(error: Error, { url, protocolVersion, username }: BridgeConfig): LatticeError {
  const code = 'code' in error ? error.code : undefined;
  const refused = (what: string): LatticeError =>
    new LatticeError('BRIDGE_REFUSED', `${url} ${what}`, { cause: error });
  if (typeof code !== 'number') {
    // Node's AggregateError has no message when every address of a host refuses.
    const reason = messageOf(error) || String(code ?? 'no response');
    return new LatticeError('BRIDGE_DOWN', `${url}: ${reason}.`, { cause: error });
  }
  if (UNACCEPTABLE_VERSION.includes(code)) return new UnacceptableVersion(url, protocolVersion, error);
  if (BAD_CREDENTIALS.includes(code)) {
    if (username === undefined) return refused('requires a username and password; the bridge has none.');
    return refused(`rejected the login of "${username}": wrong username or password, or not authorized.`);
  }
  if (BAD_CLIENT_ID.includes(code)) return refused('rejected the client id of the bridge.');
  return refused(`refused the connection: ${error.message}.`);
}

/** The protocol version was refused. An MQTT 3.1.1 bridge can retry without the bridge bit. */
export class UnacceptableVersion extends LatticeError {
  constructor(url: string, protocolVersion: 4 | 5, cause: Error) {
    const spoken = protocolVersion === 5 ? 'MQTT 5; set protocolVersion: 4' : 'MQTT 3.1.1';
    super('BRIDGE_REFUSED', `${url} does not support ${spoken}.`, { cause });
  }
}

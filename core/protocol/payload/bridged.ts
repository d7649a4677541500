import { deviceId } from './names.ts';

/* A message's account in the journal also says whether the message arrived over a bridge. */

/** Precedes the login of a remote broker's bridge. */
export const REMOTE_BRIDGE = '$remote/';
const OWN_BRIDGE = '$bridge/';

/** The source of every message that did not arrive over a bridge. A bridge's source is its account. */
export const LOCAL_SOURCE = '';

/** The removed account in whose record gateways send `BridgedName`s to the brokers, like the facts behind scopes. */
export const BRIDGED_NAMES_ACCOUNT = '$bridged-names';
export type BridgedName = [source: string, deviceKey: string, storedAs: string];

export function sourceOfAccount(account: string): string {
  return account.startsWith(REMOTE_BRIDGE) || account.startsWith(OWN_BRIDGE) ? account : LOCAL_SOURCE;
}

/** The account that prefixes, declarations and quotas go by. */
export function plainAccount(account: string): string {
  return account.startsWith(REMOTE_BRIDGE) ? account.slice(REMOTE_BRIDGE.length) : account;
}

/** A bridge's id or login, or `local`. */
export function sourceName(source: string): string {
  return source.slice(source.indexOf('/') + 1) || 'local';
}

/** The name of a source's device whose own name belongs to another source. */
export function separateName(source: string, device: string): string {
  return deviceId(`${sourceName(source)}.${device}`);
}

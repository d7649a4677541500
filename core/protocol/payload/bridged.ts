import { deviceId } from './names.ts';

/* The broker's journal records the account that published each message. A prefix on the account name marks an MQTT bridge. */

/** Precedes the login of a remote broker's bridge. */
export const REMOTE_BRIDGE = '$remote/';
const OWN_BRIDGE = '$bridge/';

/** A message's source is the account of the MQTT bridge that delivered it, or this value if it did not arrive over a bridge. */
export const LOCAL_SOURCE = '';

/**
 * A pseudo-account whose record carries the list of `BridgedName`s from the gateways to the brokers, so that the list is replicated like
 * any account. The record is marked as removed, since it is not a real login.
 */
export const BRIDGED_NAMES_ACCOUNT = '$bridged-names';
export type BridgedName = [source: string, deviceKey: string, storedAs: string];

export function sourceOfAccount(account: string): string {
  return account.startsWith(REMOTE_BRIDGE) || account.startsWith(OWN_BRIDGE) ? account : LOCAL_SOURCE;
}

/** The account name without the REMOTE_BRIDGE prefix. Per-account data, such as quotas, is looked up by this name. */
export function plainAccount(account: string): string {
  return account.startsWith(REMOTE_BRIDGE) ? account.slice(REMOTE_BRIDGE.length) : account;
}

/** A bridge's id or login, or `local`. */
export function sourceName(source: string): string {
  return source.slice(source.indexOf('/') + 1) || 'local';
}

/** The name `SOURCE.DEVICE`, which a device gets if another source (a bridge, or the local clients) already uses its name. */
export function separateName(source: string, device: string): string {
  return deviceId(`${sourceName(source)}.${device}`);
}

/** The name `ACCOUNT.DEVICE`, under which an account's decoded devices are stored by default. */
export function prefixedName(account: string, device: string): string {
  return deviceId(`${account.replace(/^\$/, '_')}.${device}`);
}

import { delay } from '../../core/base/time/index.ts';
import {
  type DecodeOptions,
  deviceId,
  deviceKey,
  filterMatches,
  LOCAL_SOURCE,
  MESH_ROOT,
  plainAccount,
  prefixedName,
  REMOTE_BRIDGE,
  sourceOfAccount,
} from '../../core/protocol/index.ts';
import type { Needs, Services } from './services.ts';

/** The declaration that records whether a bridge's devices are stored without its prefix. It is made once, so that no name changes. */
const UNPREFIXED = 'unprefixed';
const scopeOf = (source: string): string => `naming/$bridges/${source}`;
/** The accounts of the remote bridges whose messages this process has decoded. */
type Bridges = { bridges: Set<string> };
const BLUETOOTH_ADDRESS = /^[\dA-F]{12}$/;

export function isUnprefixed({ declarations }: Needs<'declarations'>, source: string): boolean {
  return declarations.get(scopeOf(source), UNPREFIXED) === true;
}

/** Names the devices that do not belong to the account that reports them: those behind a bridge, and Bluetooth sensors. */
export function sharedNames(
  own: Needs<'authenticator' | 'claims' | 'declarations' | 'devices' | 'fleet'>,
): NonNullable<DecodeOptions['sharedName']> {
  const { site } = own.config;
  const { directory } = own.authenticator;
  let receivers = { version: -1, accounts: [] as string[] };

  /** Any client can connect as a bridge, so an operator must have marked its login, or have let it write as every device. */
  function mayOmitPrefix(source: string): boolean | undefined {
    if (!source.startsWith(REMOTE_BRIDGE)) return true;
    const record = directory.records.get(plainAccount(source));
    if (record === undefined) return undefined;
    const { publish = [], deny = [] } = record.acl ?? {};
    const coversAll = publish.some((filter) => filterMatches(filter, `${MESH_ROOT}/${site}/+/state`));
    return record.isUnprefixed === true || ((coversAll || record.role === 'operator') && deny.length === 0);
  }

  function hasPrefixedDevices(account: string): boolean {
    // A name that is not a valid id keeps only the account's words, and ends in a hash.
    const prefixes = [`${account}.`, prefixedName(account, '/').replace(/-\w+$/, '')];
    const names = [...own.devices.names(), ...own.fleet.names.renamed.map(([ownName]) => ownName)];
    return names.some((name) => prefixes.some((prefix) => name.startsWith(prefix)));
  }

  function omitsPrefix(source: string, device: string, isTrial = false): boolean {
    const [saved, isAllowed] = [own.declarations.get(scopeOf(source), UNPREFIXED), mayOmitPrefix(source)];
    // A bridge that has lost the permission keeps the names that it has, and gets no more.
    if (saved === true && isAllowed === false)
      return own.claims.of(deviceKey(site, device)).some((claim) => claim.source === source);
    if (saved !== undefined || !isAllowed) return saved === true;
    const omits = !hasPrefixedDevices(plainAccount(source));
    if (!isTrial) own.declarations.set(scopeOf(source), UNPREFIXED, omits);
    return omits;
  }

  /** The name under which a receiver has already stored the sensor. One shard gets the messages of all receivers about it. */
  function heardAs(account: string, address: string): string | undefined {
    if (receivers.version !== directory.version)
      receivers = { version: directory.version, accounts: directory.namesIn('receivers').sort() };
    const names = [account, ...receivers.accounts].map((each) => prefixedName(each, address));
    return names.find((name) => own.devices.has(own.devices.nameOf(name)));
  }

  return (device, { account, isOffDelay, isTrial }) => {
    const record = directory.records.get(account);
    if (record?.isReceiver && BLUETOOTH_ADDRESS.test(device)) return heardAs(account, device);
    // The message that ends an `off_delay` has only the login.
    const source = isOffDelay && isUnprefixed(own, REMOTE_BRIDGE + account) ? REMOTE_BRIDGE + account : account;
    if (sourceOfAccount(source) === LOCAL_SOURCE) return undefined;
    return omitsPrefix(source, deviceId(device), isTrial) ? deviceId(device) : undefined;
  };
}

/** Delays a bridge's first messages, whose names decide all later ones, for its account record: 60 s at most, or 2 s once all are read. */
export async function awaitBridgeRecords(
  own: Pick<Services, 'authenticator' | 'deps'> & Bridges,
  accounts: string[],
  isBehind: () => boolean,
  signal: AbortSignal,
) {
  for (const account of new Set(accounts.filter((each) => each.startsWith(REMOTE_BRIDGE) && !own.bridges.has(each)))) {
    const isMissing = () => isBehind() || !own.authenticator.directory.records.has(plainAccount(account));
    for (let ms = 0; ms < 60_000 && isMissing(); ms += isBehind() ? 50 : 1_500) await delay(own.deps.clock, 50, signal);
    signal.throwIfAborted();
    own.bridges.add(account);
  }
}

export function trialName(
  own: Needs<'authenticator' | 'claims' | 'declarations' | 'decoding'> & Bridges,
  device: string,
  login: string,
): string {
  const record = own.authenticator.directory.records.get(login);
  const bridge = (record ? REMOTE_BRIDGE : '$bridge/') + login;
  const known = record?.bridgeSinceMs ?? own.declarations.get(scopeOf(bridge), UNPREFIXED);
  const account = known !== undefined || own.bridges.has(bridge) ? bridge : login;
  const message = { topic: '', account, payload: Buffer.of(), receivedMs: own.clock.wallMs(), isTrial: true };
  const wanted = own.decoding.sharedName?.(device, message) ?? prefixedName(plainAccount(account), device);
  return own.claims.place({ site: own.config.site, device: wanted }, message, false);
}

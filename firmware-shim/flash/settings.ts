import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { assertUnreserved, issuedPassword } from '../../core/auth/index.ts';
import { decodeText, withoutFinalBlankLines } from '../../core/base/bytes/index.ts';
import type { Prompter } from '../../core/base/command/prompter.ts';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { siteArtifactKey } from '../../core/device/artifacts/index.ts';
import { readDeviceTls } from '../../core/device/tls/index.ts';
import { hostOf, isLoopback, reachableHosts } from '../../core/net/index.ts';
import { brokerUrlSchema, isMeshName } from '../../core/protocol/index.ts';
import {
  demoCreatedMs,
  deviceBrokerUrls,
  type Endpoints,
  loadEndpoints,
  readSecrets,
  readSiteName,
  thisMachine,
} from '../../core/site/local-mesh/index.ts';
import { brokerWarning } from './broker-warning.ts';
import { cardTls } from './card-tls.ts';
import { type Enrolment, isNodeName, type NodeIdentity } from './plan/identity.ts';
import { countryOf, pskOf, saePasswordOf, type Wifi } from './plan/wifi.ts';

export interface IdentityOptions {
  data: string;
  name: string;
  count: number;
  site?: string;
  broker?: string[];
  siteKeyFile?: string;
  /** Gets passwords and public keys from a remote site, in place of the site key, when `data` names a `lattice login` context. */
  remoteKeys?: {
    devicePassword(device: string, issue: number): Promise<string>;
    publicKeys(): Promise<{ artifacts: string }>;
  };
  passwordFile?: string;
  caFile?: string;
  /** False for --no-tls. */
  tls?: boolean;
  wifiSsid?: string;
  wifiPasswordFile?: string;
  wifiCountry?: string;
  wifiWpa3?: boolean;
  wifiHidden?: boolean;
  /** Rejects if the mesh in `data` has given one of these names to something else. */
  checkNames?(names: readonly string[]): Promise<void>;
  user: string;
  sshKey?: string[];
  json?: boolean;
  yes?: boolean;
  reprovision?: boolean;
  /** Set for a fleet's cards. Creates their token. */
  enrol?(brokers: readonly string[]): Promise<Enrolment>;
}

export const namesOf = ({ name, count }: IdentityOptions): string[] =>
  count === 1 ? [name] : Array.from({ length: count }, (_, index) => `${name}-${index + 1}`);

/** Creates each card's identity, with its own instance id and password. Rejects with USAGE or CONFIG_UNREADABLE. */
export async function identitiesOf(
  options: IdentityOptions,
  prompter: Prompter,
  warn: (text: string) => void,
): Promise<NodeIdentity[]> {
  const { user, enrol } = options;
  const names = namesOf(options);
  const logins = enrol ? [] : names;
  const unfit = names.find((each) => !isNodeName(each));
  if (unfit !== undefined) {
    throw new LatticeError(
      'USAGE',
      `"${unfit}" is not a valid host name: use up to 63 lowercase letters, digits and dashes.`,
    );
  }
  // A third-party broker has its own accounts.
  if (options.passwordFile === undefined) for (const each of logins) assertUnreserved(each);
  const dataDir = resolve(options.data);
  const site = options.site ?? endpointsOf(dataDir)?.site ?? readSiteName(dataDir);
  if (!isMeshName(site)) throw new LatticeError('USAGE', `--site: "${site}" is not valid in a topic.`);
  const given = (options.broker ?? ownBrokers(dataDir, options)).map(brokerOf);
  // Broker URLs are checked only for a local mesh, since the check compares them with this machine's interfaces.
  const mesh = options.remoteKeys === undefined ? meshToCheck(options, dataDir) : undefined;
  const direct = new Set<string>();
  let isUnreachable = true;
  for (const broker of given) {
    const warning = await brokerWarning(broker, mesh, thisMachine);
    if (warning !== undefined) warn(`Warning: ${warning}`);
    else if (mesh !== undefined) direct.add(broker);
    isUnreachable &&= warning !== undefined;
  }
  const ownKey = options.siteKeyFile && readSecrets(dataDir)?.siteKey;
  const isOwnSite = !options.siteKeyFile || ownKey === (await textOf('--site-key-file', options.siteKeyFile));
  if (isOwnSite && !enrol && options.passwordFile === undefined) await options.checkNames?.(names);
  const { passwordOf, releaseKeys } = await secretsOf(options, dataDir, logins);
  const isForeign = options.broker !== undefined && (options.siteKeyFile ?? options.passwordFile) !== undefined;
  const { brokers, ca } = cardTls(
    {
      brokers: given,
      isWanted: options.tls !== false,
      ca: caIn(options.caFile),
      mesh: isForeign ? undefined : readableEndpoints(dataDir),
      isDirect: (url) => options.broker === undefined || direct.has(url) || isAdvertised(url, dataDir),
    },
    warn,
  );
  const wifi = await wifiOf(options, prompter);
  const sshKeys = await sshKeysOf(options.sshKey ?? [], warn);
  if (wifi !== undefined && !wifi.isWpa3)
    warn('The card gets a WPA2 key. If the network allows only WPA3, flash it with --wifi-wpa3.');
  if (wifi === undefined && options.wifiCountry !== undefined)
    warn('Warning: --wifi-country has no effect without --wifi-ssid.');
  if (sshKeys.length > 0 && !/^(?!root$)[a-z_][a-z0-9_-]{0,31}$/.test(user)) {
    throw new LatticeError(
      'USAGE',
      `--user: "${user}" is invalid. Use up to 32 lowercase letters, digits and dashes, starting with a letter, and not root.`,
    );
  }
  if (enrol && ca === undefined)
    throw new LatticeError('USAGE', "--fleet needs TLS with the site's CA; see --ca-file.");
  const enrolment = await enrol?.(brokers);
  return names.map((node) => ({
    node,
    site,
    brokers,
    isUnreachable,
    ca,
    wifi,
    user,
    sshKeys,
    releaseKeys,
    password: enrolment ? '' : passwordOf(node),
    enrolment,
    instance: `lattice-${node}-${randomBytes(6).toString('hex')}`,
  }));
}

function endpointsOf(dataDir: string): Endpoints | undefined {
  return existsSync(join(dataDir, 'mesh.json')) ? loadEndpoints(dataDir) : undefined;
}

/** Validated here because an invalid URL would stop the shim at startup, unseen. */
function brokerOf(url: string): string {
  const { error } = brokerUrlSchema.safeParse(url);
  if (error === undefined) return url;
  throw new LatticeError('USAGE', `--broker: "${url}": ${error.issues[0]?.message}.`);
}

/** The mesh that the card will join; undefined if it has never started, or the card is for another one. */
function meshToCheck({ broker, siteKeyFile }: IdentityOptions, dataDir: string): Endpoints | undefined {
  return broker !== undefined && siteKeyFile !== undefined ? undefined : readableEndpoints(dataDir);
}

function isAdvertised(url: string, dataDir: string): boolean {
  const mesh = readableEndpoints(dataDir);
  return mesh !== undefined && deviceBrokerUrls(mesh).some((each) => hostOf(each) === hostOf(url));
}

/** Reads and validates --ca-file, since a card whose CA is not PEM would never connect. */
function caIn(caFile: string | undefined): string | undefined {
  try {
    return readDeviceTls({ caFile }).ca;
  } catch (cause) {
    throw new LatticeError('USAGE', `--ca-file: ${messageOf(cause)}`, { cause });
  }
}

function readableEndpoints(dataDir: string): Endpoints | undefined {
  try {
    return loadEndpoints(dataDir);
  } catch {
    // An unreadable mesh.json is not an error: with --broker and --site, a card needs nothing from it.
    return undefined;
  }
}

function ownBrokers(dataDir: string, { json, yes, reprovision }: IdentityOptions): string[] {
  const mesh = endpointsOf(dataDir);
  const reachable = (mesh === undefined ? [] : deviceBrokerUrls(mesh)).filter((url) => !isLoopback(hostOf(url)));
  if (reachable.length > 0) return reachable;
  // The demo starts on loopback, so its cards get the address that `--listen 0.0.0.0` will open. A script would miss
  // the warning, and --reprovision would revoke a password for a card that cannot join, so both are refused.
  const mayJoinLater = demoCreatedMs(dataDir) !== undefined && !(json || yes || reprovision);
  const deviceHosts = reachableHosts('0.0.0.0', thisMachine.interfaces());
  if (mayJoinLater && mesh && deviceHosts.length > 0) return deviceBrokerUrls({ ...mesh, deviceHosts });
  const why = mesh === undefined ? `No mesh has run in ${dataDir}` : 'The mesh has no address that a device can reach';
  throw new LatticeError(
    'USAGE',
    `${why}; start the mesh with --listen 0.0.0.0, or pass broker URLs that the device can reach: --broker mqtt://HOST:1883.`,
  );
}

/** Each device's password, and the release keys, of which there are none without the site key. */
async function secretsOf(
  options: IdentityOptions,
  dataDir: string,
  names: readonly string[],
): Promise<{ passwordOf: (node: string) => string; releaseKeys: string[] }> {
  if (options.passwordFile !== undefined) {
    const password = await passwordIn('--password-file', options.passwordFile);
    if (options.count > 1)
      throw new LatticeError('USAGE', '--password-file is for one device; use --site-key-file for several.');
    return { passwordOf: () => password, releaseKeys: [] };
  }
  const { remoteKeys } = options;
  if (remoteKeys !== undefined && options.siteKeyFile === undefined) {
    const passwords = new Map<string, string>();
    for (const name of names) passwords.set(name, await remoteKeys.devicePassword(name, issueNow()));
    return {
      passwordOf: (node) => passwords.get(node) as string,
      releaseKeys: [(await remoteKeys.publicKeys()).artifacts],
    };
  }
  const siteKey =
    options.siteKeyFile === undefined
      ? readSecrets(dataDir)?.siteKey
      : await textOf('--site-key-file', options.siteKeyFile);
  if (siteKey === undefined) {
    throw new LatticeError('USAGE', `No mesh has run in ${dataDir}; pass --site-key-file or --password-file.`);
  }
  const issue = issueNow();
  return {
    passwordOf: (node) => issuedPassword(siteKey, node, issue),
    releaseKeys: [siteArtifactKey(siteKey).publicKey],
  };
}

/** The issue number for a new password: the Unix time in seconds. See core/auth/issued-passwords.ts. */
function issueNow(): number {
  return Math.floor(systemClock.wallMs() / 1_000);
}

async function wifiOf(options: IdentityOptions, prompter: Prompter): Promise<Wifi | undefined> {
  const { wifiSsid: ssid, wifiPasswordFile: file, wifiCountry, wifiHidden: isHidden } = options;
  if (ssid === undefined) {
    if (file !== undefined) throw new LatticeError('USAGE', '--wifi-password-file needs --wifi-ssid.');
    if (options.wifiWpa3) throw new LatticeError('USAGE', '--wifi-wpa3 needs --wifi-ssid.');
    if (isHidden) throw new LatticeError('USAGE', '--wifi-hidden needs --wifi-ssid.');
    return undefined;
  }
  const country = countryOf(wifiCountry);
  if (ssid === '' || Buffer.byteLength(ssid) > 32 || /\p{Cc}/u.test(ssid)) {
    throw new LatticeError('USAGE', '--wifi-ssid must be 1 to 32 bytes, without control characters.');
  }
  const passphrase =
    file === undefined
      ? await prompter.secret(`Passphrase for "${ssid}": `, { verbatim: true })
      : await passwordIn('--wifi-password-file', file);
  if (options.wifiWpa3) return { ssid, psk: saePasswordOf(passphrase), country, isHidden, isWpa3: true };
  return { ssid, psk: pskOf(ssid, passphrase), country, isHidden };
}

async function sshKeysOf(files: readonly string[], warn: (text: string) => void): Promise<string[]> {
  const texts = await Promise.all(files.map((file) => textOf('--ssh-key', file)));
  const keys = texts.flatMap((text) => text.split('\n')).map((line) => line.trim());
  const plain = keys.filter((key) => key !== '' && !key.startsWith('#'));
  if (plain.some((key) => !/^(ssh|ecdsa|sk)-\S+ [A-Za-z0-9+/=]+( .*)?$/.test(key))) {
    throw new LatticeError('USAGE', '--ssh-key takes public key files, such as ~/.ssh/id_ed25519.pub.');
  }
  for (const [at, file] of files.entries())
    if (!/^\s*[^#\s]/m.test(texts[at] ?? '')) warn(`Warning: --ssh-key ${file} contains no key.`);
  return plain;
}

/** Reads a password file, stripping a byte order mark and line endings but keeping spaces at either end. */
async function passwordIn(option: string, path: string): Promise<string> {
  return withoutFinalBlankLines(await contentOf(option, path));
}

async function textOf(option: string, path: string): Promise<string> {
  return (await contentOf(option, path)).trim();
}

async function contentOf(option: string, path: string): Promise<string> {
  try {
    return decodeText(await readFile(path));
  } catch (cause) {
    throw new LatticeError('USAGE', `${option}: ${messageOf(cause)}.`, { cause });
  }
}

import { hash as digest, randomBytes } from 'node:crypto';
import type { Duplex } from 'node:stream';
import type { Clock } from '../base/time/index.ts';
import { AccountDirectory } from './account-directory.ts';
import { ADMIN_USERNAME } from './account-record.ts';
import { type Account, type Identity, isProcessName } from './accounts.ts';
import { BoundedSemaphore } from './bounded-semaphore.ts';
import { type KeySource, verifiedMachine } from './credentials.ts';
import { issuedPassword, issueOf } from './issued-passwords.ts';
import { LoginThrottle, networkOf } from './login-throttle.ts';
import { parseMosquittoHash } from './mosquitto-hash.ts';
import { derivedPassword, equalSecrets, unmatchableHash, verifyPassword } from './passwords.ts';
import { hasVersion, withoutVersion } from './process-login.ts';
import { isReleasePassword, releaseIssueOf } from './release-passwords.ts';
import { sameAccess } from './scope.ts';
import { isInGrace, keyIdOf, type PreviousSiteKey } from './site-keys.ts';

export interface Login {
  address: string;
  username: string;
  password: string;
  /** Destroyed when the credentials are revoked. */
  socket?: LoginSocket;
}

export type LoginResult =
  | { outcome: 'known'; identity: Identity }
  /** `isRetired`: the device's password derives from a previous site key whose grace period is over. */
  | { outcome: 'wrong'; isRetired?: true }
  /** Retry after retryAfterS. The password was not checked, unless it is that of a process with another protocol version. */
  | { outcome: 'throttled'; retryAfterS: number; isOtherVersion?: true };

/** The site keys and credentials are read at each login, so they may be getters. */
export interface AuthenticatorOptions extends KeySource {
  accounts: readonly Account[];
  clock: Clock;
  tls?: { certFile?: string | undefined; siteDir?: string | undefined } | undefined;
}

const MACHINE_ROLES = ['device', 'gateway', 'console', 'store'] as const;
const RESULTS_MAX = 10_000;
const IN_FLIGHT_PER_NETWORK_MAX = 8;
const RETRY_MS_WHEN_FULL = 1_000;

/** Limits all scrypt calls in the process, because they share libuv's thread pool with disk syncs. */
const scryptQueue = new BoundedSemaphore({ atOnceMax: 1, waitingMax: 16 });

/**
 * Checks the passwords of users (scrypt) and machines (derived from the site key).
 *
 * A correct machine password is never throttled: it is unguessable and cheap to check, and whole fleets reconnect at once. Any
 * other attempt counts as a user login: it is throttled by name and address, and queued for scrypt. An unknown name costs the
 * same, so timing does not reveal which names exist.
 */
export class Authenticator {
  readonly directory: AccountDirectory;
  /** Whether the listeners have a certificate. */
  readonly hasTls: boolean;
  readonly openLogins = new OpenLogins();
  readonly #keys: KeySource;
  readonly #clock: Clock;
  readonly #throttle: LoginThrottle;
  readonly #dummyHash = unmatchableHash();
  readonly #macKey = randomBytes(32).toString('base64');
  /**
   * Results by a MAC of the credentials and the account's hash, since scrypt costs 50 ms and HTTP sends them each time.
   * Failures are cached too: a client that retries one outdated password has made one guess, and is counted once.
   */
  readonly #results = new Map<string, LoginResult>();
  /** The account entry against which a user's password was verified. */
  readonly #verifiedAgainst = new WeakMap<Identity, Account>();
  /** Checks in flight, keyed by the same MAC, so ten parallel connections from one page cost one scrypt. */
  readonly #inFlight = new Map<string, { network: string; result: Promise<LoginResult> }>();

  constructor(options: AuthenticatorOptions) {
    this.directory = new AccountDirectory(options.accounts);
    this.directory.onChange((username) => this.openLogins.closeRevoked(username));
    this.hasTls = Boolean(options.tls?.certFile || options.tls?.siteDir);
    this.#keys = options;
    this.#clock = options.clock;
    this.#throttle = new LoginThrottle(options.clock);
  }

  /** Checks a device's release password; see release-passwords.ts. */
  mayReadReleases({ username, password, socket }: Omit<Login, 'address'>): boolean {
    const isValid = (): boolean => !this.directory.isRevoked(username, releaseIssueOf(password));
    const { siteKey, previousSiteKeys = [] } = this.#keys;
    const matches = (key: string | undefined): boolean =>
      key !== undefined && isReleasePassword(key, username, password);
    const matchesPrevious = (key: PreviousSiteKey): boolean =>
      isInGrace(key, this.#clock.wallMs()) &&
      couldIssue(key, username, releaseIssueOf(password)) &&
      matches(key.siteKey);
    if (!(matches(siteKey) || previousSiteKeys.some(matchesPrevious)) || !isValid()) return false;
    if (!this.directory.isComplete) return false;
    if (socket !== undefined) this.openLogins.add(socket, username, isValid);
    return true;
  }

  /** The passwords with this issue number that the device can log in with now. Empty while the accounts are incomplete. */
  devicePasswords(device: string, issue: number | undefined): string[] {
    const { siteKey, previousSiteKeys = [] } = this.#keys;
    if (siteKey === undefined || !this.directory.isComplete || this.directory.isRevoked(device, issue)) return [];
    const previous = previousSiteKeys.filter(
      (key) => isInGrace(key, this.#clock.wallMs()) && couldIssue(key, device, issue),
    );
    return [siteKey, ...previous.map((key) => key.siteKey)].map((key) =>
      issue === undefined ? derivedPassword(key, 'device', device) : issuedPassword(key, device, issue),
    );
  }

  async login(login: Login): Promise<LoginResult> {
    if (!this.directory.isComplete && !this.#isProcess(login)) return throttled(RETRY_MS_WHEN_FULL);
    const result = await this.#verify(login);
    if (result.outcome !== 'known') return result;
    const isValid = (): boolean => this.isCurrent(result.identity);
    if (this.isRetired(result.identity)) return { outcome: 'wrong', isRetired: true };
    if (!isValid()) return { outcome: 'wrong' };
    if (login.socket !== undefined) this.openLogins.add(login.socket, login.username, isValid);
    return result;
  }

  /** Whether the login used a previous site key whose grace period is over. */
  isRetired({ previousKeyId }: Identity): boolean {
    if (previousKeyId === undefined) return false;
    const key = this.#keys.previousSiteKeys?.find(({ siteKey }) => keyIdOf(siteKey) === previousKeyId);
    return key === undefined || !isInGrace(key, this.#clock.wallMs());
  }

  /** Whether the password that this identity logged in with is still valid. */
  isCurrent(identity: Identity): boolean {
    const { username, role, issue } = identity;
    if (this.isRetired(identity)) return false;
    if (role === 'device' && this.directory.isRevoked(username, issue)) return false;
    const [verified, current] = [this.#verifiedAgainst.get(identity), this.directory.users.get(username)];
    if (JSON.stringify(verified?.prefixes) !== JSON.stringify(current?.prefixes)) return false;
    return verified?.passwordHash === current?.passwordHash && sameAccess(verified, current);
  }

  #isProcess({ username, password }: Login): boolean {
    return (this.#machine(username, password)?.role ?? 'device') !== 'device';
  }

  #verify(login: Login): Promise<LoginResult> | LoginResult {
    const { address, username, password } = login;
    const account = this.directory.users.get(username);
    const machine = account === undefined ? this.#machine(username, password) : undefined;
    // A process of another version must wait as for an unreachable server, and not report a wrong password.
    if (machine !== undefined && machine.role !== 'device' && !hasVersion(password))
      return { outcome: 'throttled', retryAfterS: 1, isOtherVersion: true };
    if (machine !== undefined) return { outcome: 'known', identity: machine };
    const access = [account?.role, account?.scope, account?.prefixes];
    const attempt = JSON.stringify([username, password, account?.passwordHash, ...access]);
    // A keyed hash is enough, since it never leaves the process.
    const mac = digest('sha256', this.#macKey + attempt, 'base64');
    const cached = this.#results.get(mac);
    // Run the machine password check for a user too, so that timing does not reveal which names exist. Skip it if this login is cached
    // as valid, since a whole fleet may share it.
    if (account !== undefined && cached?.outcome !== 'known') this.#machine(username, password);
    const waitMs = this.#throttle.waitMs(address, username);
    if (waitMs > 0) return throttled(waitMs);
    return cached ?? this.#inFlight.get(mac)?.result ?? this.#compute(login, mac);
  }

  #machine(username: string, password: string): Identity | undefined {
    // Reject names with a slash, which is the separator in the input from which device passwords are derived; see
    // issued-passwords.ts.
    if (username.includes('/')) return undefined;
    const { siteKey, credentials } = this.#keys;
    if (siteKey === undefined) return credentials && verifiedMachine(credentials, username, withoutVersion(password));
    const issue = issueOf(siteKey, username, password);
    if (issue !== undefined) return { username, role: 'device', issue };
    const roles = username === ADMIN_USERNAME ? (['operator', ...MACHINE_ROLES] as const) : MACHINE_ROLES;
    const secret = withoutVersion(password);
    const role = roles.find((it) =>
      equalSecrets(it === 'device' ? password : secret, derivedPassword(siteKey, it, username)),
    );
    return role === undefined ? this.#deviceOfPreviousKey(username, password) : { username, role };
  }

  /** Checks a password against the site keys from before a rotation, which authenticate only devices. */
  #deviceOfPreviousKey(username: string, password: string): Identity | undefined {
    for (const key of this.#keys.previousSiteKeys ?? []) {
      const issue = issueOf(key.siteKey, username, password);
      const matches = issue !== undefined || equalSecrets(password, derivedPassword(key.siteKey, 'device', username));
      if (matches && couldIssue(key, username, issue))
        return { username, role: 'device', previousKeyId: keyIdOf(key.siteKey), ...(issue !== undefined && { issue }) };
    }
    return undefined;
  }

  #compute({ address, username, password }: Login, mac: string): Promise<LoginResult> | LoginResult {
    const network = networkOf(address);
    const ofNetwork = [...this.#inFlight.values()].filter((it) => it.network === network).length;
    if (ofNetwork >= IN_FLIGHT_PER_NETWORK_MAX) return throttled(RETRY_MS_WHEN_FULL);
    const account = this.directory.users.get(username);
    const hash = account?.passwordHash ?? this.#dummyHash;
    const verify = (): Promise<boolean> => verifyPassword(password, hash);
    // Cheap Mosquitto hashes bypass the scrypt queue, which an imported fleet would overflow by reconnecting at once.
    const matches = parseMosquittoHash(hash)?.isCheap ? verify() : scryptQueue.enter(verify);
    if (matches === undefined) return throttled(RETRY_MS_WHEN_FULL);
    const undoAttempt = this.#throttle.tried(address, username);
    const conclude = async (): Promise<LoginResult> => {
      try {
        let result: LoginResult = { outcome: 'wrong' };
        if ((await matches) && account !== undefined) {
          undoAttempt();
          const { role, scope, prefixes } = account;
          result = {
            outcome: 'known',
            identity: { username, role, ...(scope && { scope }), ...(prefixes && { prefixes }) },
          };
          this.#verifiedAgainst.set(result.identity, account);
        }
        if (this.#results.size >= RESULTS_MAX) this.#results.clear();
        this.#results.set(mac, result);
        return result;
      } finally {
        this.#inFlight.delete(mac);
      }
    };
    const result = conclude();
    this.#inFlight.set(mac, { network, result });
    return result;
  }
}

/**
 * Whether a device password may come from before the key was replaced. The old key's holder can derive any password, so reject
 * later creation times, which would escape revocation, and process names, which would share a gateway's sessions.
 */
function couldIssue({ replacedMs }: PreviousSiteKey, device: string, issue = 0): boolean {
  return issue * 1_000 <= replacedMs && !isProcessName(device);
}

function throttled(waitMs: number): LoginResult {
  return { outcome: 'throttled', retryAfterS: Math.max(1, Math.ceil(waitMs / 1_000)) };
}

type LoginSocket = Pick<Duplex, 'destroyed' | 'destroy' | 'once'>;

/** Authenticated HTTP connections, so that revoking a password also ends event streams, downloads and cached logins. */
class OpenLogins {
  /** The validity check of each login, by socket and username: a proxy may carry several accounts on one socket. */
  readonly #sockets = new Map<LoginSocket, Map<string, () => boolean>>();

  add(socket: LoginSocket, username: string, isValid: () => boolean): void {
    if (socket.destroyed) return;
    const logins = this.#sockets.get(socket);
    if (logins === undefined) socket.once('close', () => this.#sockets.delete(socket));
    this.#sockets.set(socket, (logins ?? new Map()).set(username, isValid));
  }

  /** Lets the current response finish even if its login is revoked. The next request on the socket authenticates again. */
  release(socket: LoginSocket): void {
    this.#sockets.get(socket)?.clear();
  }

  closeRevoked(username: string): void {
    for (const [socket, logins] of this.#sockets) if (logins.get(username)?.() === false) socket.destroy();
  }
}

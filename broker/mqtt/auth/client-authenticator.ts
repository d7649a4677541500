import { ADMIN_USERNAME, type Authenticator, type Identity } from '../../../core/auth/index.ts';
import { type ErrorCode, LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, systemClock } from '../../../core/base/time/index.ts';
import { needsTls, type Peer } from '../../../core/net/http/plaintext.ts';
import { runningTrial, trialRefusal } from '../../../core/site/trial/index.ts';
import { ANONYMOUS } from './acl.ts';
import { type ClientCertificate, certificateIdentity } from './client-certificate.ts';

/** CONNACK return codes of MQTT 3.1.1, table 3.1. */
const CONNACK_CODES: Partial<Record<ErrorCode, 2 | 3 | 4 | 5>> = {
  CLIENT_ID_TAKEN: 2,
  CONNECTIONS_EXHAUSTED: 3,
  SESSIONS_EXHAUSTED: 3,
  BROKER_CUT_OFF: 3,
  BROKER_DRAINING: 3,
  DISK_FULL: 3,
  DISK_FAILED: 3,
  LOG_FULL: 3,
  TRIAL_COPY: 3,
  // Use 3 (server unavailable), because clients report 4 and 5 as a wrong password, and many stop retrying.
  AUTH_THROTTLED: 3,
  VERSION_MISMATCH: 3,
  AUTH_FAILED: 4,
};

export function connackCodeOf(error: LatticeError): 2 | 3 | 4 | 5 {
  return CONNACK_CODES[error.code] ?? 5;
}

export interface Login {
  address: string;
  username: string | undefined;
  password: Buffer | undefined;
  certificate?: ClientCertificate | undefined;
  /** Absent for an in-process client. */
  socket?: Peer | undefined;
}

/** Throws AUTH_REQUIRED, AUTH_FAILED, AUTH_THROTTLED, TLS_REQUIRED, VERSION_MISMATCH or TRIAL_COPY. */
export class ClientAuthenticator {
  readonly #authenticator: Authenticator;
  readonly #allowAnonymous: boolean;
  readonly #clock: Clock;

  constructor(authenticator: Authenticator, allowAnonymous = false, clock: Clock = systemClock) {
    this.#clock = clock;
    this.#allowAnonymous = allowAnonymous;
    this.#authenticator = authenticator;
  }

  async identify({ address, username, password, certificate, socket }: Login): Promise<Identity> {
    // A real device may have any account, even the operator's, except the one that commands derive from the site key.
    if (runningTrial() && address !== 'in-process' && username !== ADMIN_USERNAME) throw trialRefusal('accept devices');
    // Ignore the certificate if the client logs in as another account: a bridge or node may present an unrelated one.
    const isOtherAccount = username && password !== undefined && username !== certificate?.device?.name;
    const isAnonymous = this.#allowAnonymous && !username && certificate?.device === undefined;
    if (certificate !== undefined && !isOtherAccount && !isAnonymous) {
      return certificateIdentity(certificate, { address, username, nowMs: this.#clock.wallMs() }, this.#authenticator);
    }
    if (this.#allowAnonymous && !username) return ANONYMOUS;
    if (username === undefined || username === '' || password === undefined) {
      throw new LatticeError('AUTH_REQUIRED', `The client at ${address} sent no username or no password.`);
    }
    const login = { address, username, password: password.toString('utf8') };
    const result = await this.#authenticator.login(login);
    switch (result.outcome) {
      case 'known':
        if (needsTls(this.#authenticator, result.identity, socket))
          throw new LatticeError('TLS_REQUIRED', `"${username}" can change the site, and needs TLS from ${address}.`);
        return result.identity;
      case 'throttled':
        if (result.isOtherVersion)
          throw new LatticeError('VERSION_MISMATCH', `"${username}" at ${address} runs another version of Lattice.`);
        throw new LatticeError(
          'AUTH_THROTTLED',
          `Too many failed logins as "${username}" from ${address}; retry in ${result.retryAfterS} s.`,
        );
      case 'wrong':
        if (result.isRetired) {
          const cause = `The password of "${username}" from ${address} belongs to a replaced site key`;
          throw new LatticeError('AUTH_FAILED', `${cause}; \`lattice device rotate ${username}\` prints a new one.`);
        }
        throw new WrongPasswordError('AUTH_FAILED', `Wrong username or password for "${username}" from ${address}.`);
    }
  }
}

export class WrongPasswordError extends LatticeError {}

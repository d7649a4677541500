import {
  type Authenticator,
  allSiteKeys,
  equalSecrets,
  type Identity,
  issuedPassword,
  type SiteKeyRing,
  URL_TOKEN_ID_LENGTH,
  urlToken,
  urlTokenId,
} from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';

/** Checks a URL's token by logging in with the password that it derives from, so that revocation and throttling are MQTT's. */
export class TokenLogins {
  readonly #authenticator: Authenticator;
  readonly #keys: SiteKeyRing;
  /** The devices with a URL, by the id that their tokens start with. */
  readonly #devices = new Map<string, string[]>();
  #version = -1;

  constructor(authenticator: Authenticator, keys: SiteKeyRing) {
    this.#authenticator = authenticator;
    this.#keys = keys;
  }

  /** The device that a token claims to be, and its password if the token is right. */
  find(token = ''): { device: string | undefined; password?: string } {
    const { directory } = this.#authenticator;
    const { records, version } = directory;
    if (version !== this.#version) {
      this.#version = version;
      this.#devices.clear();
      for (const name of directory.namesIn('uploaders'))
        this.#devices.getOrInsertComputed(urlTokenId(name), () => []).push(name);
    }
    const devices = this.#devices.get(token.slice(0, URL_TOKEN_ID_LENGTH)) ?? [];
    for (const device of devices) {
      const passwords = allSiteKeys(this.#keys).map((key) =>
        issuedPassword(key, device, records.get(device)?.issue ?? 0),
      );
      const password = passwords.find((each) => equalSecrets(token, urlToken(device, each)));
      if (password !== undefined && !records.get(device)?.isRemoved) return { device, password };
    }
    return { device: devices[0] };
  }

  /** Throws AUTH_REQUIRED, AUTH_FAILED or AUTH_THROTTLED. */
  async login(token: string | undefined, address: string, isPassword = false): Promise<Identity> {
    const advice = isPassword && 'Use the current password or token from `lattice device add NAME --kind influxdb`.';
    if (token === undefined)
      throw new LatticeError(
        'AUTH_REQUIRED',
        advice || 'The URL has no token: use the whole one that `lattice device add` printed.',
      );
    const { device = '$http', password } = this.find(token);
    const result = await this.#authenticator.login({ address, username: device, password: password ?? token });
    if (result.outcome === 'known' && password !== undefined) return result.identity;
    if (result.outcome === 'throttled')
      throw new LatticeError('AUTH_THROTTLED', `Too many failed logins; retry in ${result.retryAfterS} s.`);
    throw new LatticeError(
      'AUTH_FAILED',
      advice || 'The token in the URL is wrong or revoked; `lattice device rotate` prints a new URL.',
    );
  }
}

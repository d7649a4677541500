import { createHash } from 'node:crypto';
import { z } from 'zod';
import { isSignedBy } from '../../auth/index.ts';
import { tryParseJson } from '../../base/bytes/index.ts';
import { serial } from '../../base/structures/index.ts';
import { keyOfferSchema, releaseKeyStatement } from '../../protocol/index.ts';

export const savedLoginSchema = z.object({
  /** The hash of the configured password that `passwords` replace. A changed configured password takes precedence. */
  replaces: z.string(),
  /** The newest first. */
  passwords: z.array(z.string()),
  /** Maps each configured release key to its successor. */
  releaseKeys: z.record(z.string(), z.string()),
});
export type SavedLogin = z.infer<typeof savedLoginSchema>;

export interface DeviceLoginOptions {
  username?: string | undefined;
  password?: string | undefined;
  releaseKeys: readonly string[];
  saved?: SavedLogin | undefined;
  /** Must be atomic and durable. Default: kept in memory only. */
  save?: (login: SavedLogin) => Promise<void>;
}

/**
 * A device's password and trusted release keys, which follow a rotation of the site key. A new password is used only once it
 * is saved, and the earlier ones remain as fallbacks: for a broker that has not rotated yet, or a site restored from a backup.
 */
export class DeviceLogin {
  readonly username: string | undefined;
  readonly #options: DeviceLoginOptions;
  #saved: SavedLogin;
  #refusals = 0;
  readonly #taking = serial();

  constructor(options: DeviceLoginOptions) {
    const { username, password = '', saved } = options;
    const replaces = createHash('sha256').update(password).digest('base64url');
    const passwords = saved?.replaces === replaces ? saved.passwords : [];
    this.username = username;
    this.#options = options;
    this.#saved = { replaces, passwords, releaseKeys: saved?.releaseKeys ?? {} };
  }

  /** The passwords to try in turn. */
  get passwords(): (string | undefined)[] {
    return [...new Set([...this.#saved.passwords, this.#options.password])];
  }

  get password(): string | undefined {
    const { passwords } = this;
    return passwords[this.#refusals % passwords.length];
  }

  get releaseKeys(): string[] {
    return this.#options.releaseKeys.map((key) => this.#saved.releaseKeys[key] ?? key);
  }

  /** A broker rejected the password, so the next attempt uses another, if there is one. */
  refused(): void {
    this.#refusals += 1;
  }

  /** Handles a message on KEY_OFFER_TOPIC, and resolves with whether the password changed. Never rejects: the offer is repeated. */
  take(payload: Uint8Array): Promise<boolean> {
    return this.#taking(() => this.#take(payload)).catch(() => false);
  }

  async #take(payload: Uint8Array): Promise<boolean> {
    const offer = tryParseJson(payload, keyOfferSchema);
    if (offer === undefined) return false;
    const releaseKeys = { ...this.#saved.releaseKeys };
    for (const configured of this.#options.releaseKeys) {
      const trusted = releaseKeys[configured] ?? configured;
      const signature = offer.endorsements[trusted];
      if (signature !== undefined && isSignedBy(trusted, releaseKeyStatement(offer.releaseKey), signature))
        releaseKeys[configured] = offer.releaseKey;
    }
    const [before, after] = [this.password, offer.password];
    const isNew = before !== undefined && after !== undefined && after !== before;
    const saved = { ...this.#saved, releaseKeys, ...(isNew && { passwords: [after, before] }) };
    if (JSON.stringify(saved) !== JSON.stringify(this.#saved)) await this.#options.save?.(saved);
    this.#saved = saved;
    if (isNew) this.#refusals = 0;
    return isNew;
  }
}

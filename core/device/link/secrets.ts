/*
 * How a device gets its program's secrets. It asks with a new public key, and the gateway encrypts the secrets to that key. Both messages
 * carry a MAC under the device's password, which gateways can derive. So a subscriber learns nothing, even one who has the password, and
 * no other publisher can forge or replay an answer. An empty message tells the device to ask again.
 */
import { createHmac } from 'node:crypto';
import { z } from 'zod';
import { equalSecrets, releaseIssueOf } from '../../auth/index.ts';
import { tryParseJson } from '../../base/bytes/index.ts';
import { type KeyPair, newKeyPair, seal, unseal } from '../../base/encryption/index.ts';
import { readProtectedFile, writeProtectedFile } from '../../base/files/index.ts';
import { serial } from '../../base/structures/index.ts';
import { type Clock, type Timer, waitAtMost } from '../../base/time/index.ts';
import { isSame } from '../../protocol/index.ts';
import { DeviceLink, type DeviceLinkOptions, type Link } from './device-link.ts';

export type Secrets = Readonly<Record<string, string>>;

/** How long a program that declares secrets waits for the site before it starts with the saved ones, or with none. */
export const SECRETS_WAIT_MS = 10_000;
/** An unanswered request is repeated with a doubling delay. An answered one is repeated after the longest, in case a notice was lost. */
const REPEAT_MS = { first: 1_000, last: 600_000 };

const requestSchema = z.object({ key: z.string().length(43), issue: z.int().optional(), proof: z.string() });
const answerSchema = z.object({ from: z.string(), data: z.string(), proof: z.string() });
const secretsSchema = z.record(z.string(), z.string());

const proofOf = (password: string, ...parts: string[]): string =>
  createHmac('sha256', password)
    .update(`lattice/v1/secrets ${parts.join(' ')}`)
    .digest('base64url');

/** The gateway's side. Undefined unless the request proves one of the device's valid passwords. */
export function answerSecrets(
  payload: Uint8Array,
  passwordsOf: (issue: number | undefined) => string[],
  secrets: () => Secrets,
): string | undefined {
  const request = tryParseJson(payload, requestSchema);
  const password =
    request && passwordsOf(request.issue).find((one) => equalSecrets(request.proof, proofOf(one, request.key)));
  if (request === undefined || password === undefined) return undefined;
  const { from, data } = seal(secrets(), request.key);
  return JSON.stringify({ from, data, proof: proofOf(password, request.key, from, data) });
}

interface SecretsClientOptions {
  device: string;
  login: { username?: string | undefined; password?: string | undefined };
  link: Pick<Link, 'publish'>;
  clock: Clock;
  /** Where to keep the secrets for a start without a connection. */
  path?: string | undefined;
  /** Called for each answer, once it is saved. */
  onAnswer: (secrets: Secrets) => unknown;
  onFault: (error: unknown) => void;
}

export async function savedSecrets(path: string): Promise<Secrets | undefined> {
  const bytes = await readProtectedFile(path).catch(() => undefined);
  return bytes && tryParseJson(bytes, secretsSchema);
}

/** The device's side. A device that shares a login gets no secrets. */
export class SecretsClient {
  readonly #options: SecretsClientOptions;
  readonly #working = serial();
  #keys: KeyPair | undefined;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: SecretsClientOptions) {
    this.#options = options;
  }

  /** Call it on each connection. */
  ask(): void {
    const { device, login } = this.#options;
    if (this.#isStopped || login.username !== device) return;
    this.#keys = newKeyPair();
    this.#send(this.#keys.publicKey, REPEAT_MS.first);
  }

  heard(payload: Uint8Array): void {
    const { login, clock, path, onAnswer, onFault } = this.#options;
    if (payload.length === 0) this.ask();
    const [keys, answer] = [this.#keys, tryParseJson(payload, answerSchema)];
    if (!keys || !answer) return;
    if (!equalSecrets(answer.proof, proofOf(login.password ?? '', keys.publicKey, answer.from, answer.data))) return;
    this.#keys = undefined;
    this.#timer?.cancel();
    this.#timer = clock.setTimer(REPEAT_MS.last, () => this.ask());
    this.#working(async () => {
      const secrets = secretsSchema.parse(unseal(answer, keys));
      if (path !== undefined && !isSame(await savedSecrets(path), secrets))
        await writeProtectedFile(path, JSON.stringify(secrets)).catch(onFault);
      if (!this.#isStopped) void onAnswer(secrets);
    }).catch(onFault);
  }

  stop(): Promise<void> {
    [this.#isStopped, this.#keys] = [true, undefined];
    this.#timer?.cancel();
    return this.#working.idle();
  }

  #send(key: string, repeatMs: number): void {
    const { login, link, clock } = this.#options;
    const { password = '' } = login;
    const request = JSON.stringify({ key, issue: releaseIssueOf(password), proof: proofOf(password, key) });
    this.#timer?.cancel();
    if (link.publish('$secrets/get', request, { qos: 0 }))
      this.#timer = clock.setTimer(repeatMs, () => this.#send(key, Math.min(2 * repeatMs, REPEAT_MS.last)));
  }
}

/**
 * Fetches a device's secrets before its program starts, on a connection that announces nothing. Resolves with undefined once every broker
 * has failed, or after SECRETS_WAIT_MS.
 */
export async function fetchSecrets(
  options: Omit<DeviceLinkOptions, 'meta' | 'events'> & Pick<SecretsClientOptions, 'login' | 'path'>,
): Promise<Secrets | undefined> {
  if (options.login.username !== options.device) return undefined;
  const { promise, resolve } = Promise.withResolvers<Secrets | undefined>();
  let triesLeft = options.brokers.length * options.login.passwords.length;
  const link = new DeviceLink({
    ...options,
    meta: { name: options.device, manufacturer: '', model: '', source: 'unknown' },
    foreign: { state: '', availability: '', online: '', offline: '' },
    hears: ['$secrets'],
    events: {
      up: () => client.ask(),
      down() {},
      refused: () => --triesLeft === 0 && resolve(undefined),
      heard: (_, payload) => client.heard(payload),
    },
  });
  const client: SecretsClient = new SecretsClient({ ...options, link, onAnswer: resolve, onFault() {} });
  link.start();
  await waitAtMost(options.clock, SECRETS_WAIT_MS, promise);
  await Promise.all([client.stop(), link.stop()]);
  resolve(undefined);
  return promise;
}

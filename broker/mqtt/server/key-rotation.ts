import { generate } from 'mqtt-packet';
import { derivedPassword, type Identity, isInGrace, issuedPassword, keyIdOf } from '../../../core/auth/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/base/time/index.ts';
import { siteArtifactKey } from '../../../core/device/artifacts/index.ts';
import { KEY_OFFER_TOPIC, type KeyOffer, releaseKeyStatement } from '../../../core/protocol/index.ts';
import { keyUseTopic } from '../../../core/site/accounts/index.ts';
import type { BrokerConfig } from '../../config/config.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { Connection } from './connection.ts';
import type { Ingress } from './ingress.ts';

/** How often to check whether the old key's grace period has ended. Polled, because the wall clock may be stepped. */
const GRACE_CHECK_MS = 1_000;

export interface KeyRotationOptions {
  config: BrokerConfig;
  store: BrokerStore;
  ingress: Ingress;
  clock: Clock;
}

/** Moves devices to a new site key. Inactive on a site that has never rotated. */
export class KeyRotation {
  readonly #options: KeyRotationOptions;
  readonly #keyId: string;
  readonly #offer: KeyOffer | undefined;
  #timer: Timer | undefined;

  constructor(options: KeyRotationOptions) {
    const { siteKey, previousSiteKeys = [] } = options.config;
    this.#options = options;
    this.#keyId = keyIdOf(siteKey);
    if (previousSiteKeys.length === 0) return;
    const releaseKey = siteArtifactKey(siteKey).publicKey;
    const signers = previousSiteKeys.map((previous) => siteArtifactKey(previous.siteKey));
    const endorsements = signers.map(({ publicKey, sign }) => [publicKey, sign(releaseKeyStatement(releaseKey))]);
    this.#offer = { releaseKey, endorsements: Object.fromEntries(endorsements) };
  }

  start(onGraceEnded: () => void): void {
    const { config, clock } = this.#options;
    const inGrace = (): number => config.previousSiteKeys?.filter((key) => isInGrace(key, clock.wallMs())).length ?? 0;
    if (!config.previousSiteKeys?.some(({ graceUntilMs }) => graceUntilMs !== undefined)) return;
    let before = inGrace();
    this.#timer = repeat(clock, GRACE_CHECK_MS, () => {
      const now = inGrace();
      if (now < before) onGraceEnded();
      before = now;
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Publishes a retained message with the id of the site key that a device logged in with, for `lattice key status`. */
  noteLogin(identity: Identity | undefined): void {
    if (this.#offer === undefined || identity?.role !== 'device') return;
    const { config, store, ingress } = this.#options;
    const topic = keyUseTopic(config.site, identity.username);
    const keyId = Buffer.from(identity.previousKeyId ?? this.#keyId);
    const [known] = store.state.retained.matching(topic);
    // Enforce the retained limit here, although reserved topics are exempt: anyone with a previous key can invent devices.
    const hasRoom = known !== undefined || store.state.retained.size < config.limits.retainedMessagesMax;
    if (hasRoom && !known?.payload.equals(keyId)) ingress.publishOwn(topic, keyId, { retain: true });
  }

  /** Sends a device its key rotation offer directly, so that the new password reaches no journal, link or other subscriber. */
  sendOffer({ identity, stream, mqtt5 }: Connection): void {
    if (this.#offer === undefined || identity?.role !== 'device' || stream.destroyed) return;
    const offer = { ...this.#offer, password: identity.previousKeyId && this.#passwordOf(identity) };
    const message = { topic: KEY_OFFER_TOPIC, payload: JSON.stringify(offer), retain: false, dup: false };
    const packet = generate({ cmd: 'publish', qos: 0, ...message }, { protocolVersion: mqtt5 === undefined ? 4 : 5 });
    if (packet.length <= (mqtt5?.maximumPacketSize ?? packet.length)) stream.write(packet);
  }

  /**
   * The device's password under the new site key. It keeps the credential generation (`issue`), so one revocation covers both
   * passwords.
   */
  #passwordOf({ username, issue }: Identity): string {
    const { siteKey } = this.#options.config;
    return issue === undefined
      ? derivedPassword(siteKey, 'device', username)
      : issuedPassword(siteKey, username, issue);
  }
}

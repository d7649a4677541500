import type { Logger } from 'pino';
import { z } from 'zod';
import type { Authenticator, Identity } from '../../core/auth/index.ts';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { codeOf, LatticeError } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { HTTP_KINDS, isHttpKind, parseInfluxTopic, type Upload } from '../../core/inputs/index.ts';
import { meshTopic } from '../../core/protocol/index.ts';
import type { BrokerConfig } from '../config/config.ts';
import type { Counters } from '../counters.ts';
import type { FairIntake, IntakeShare } from '../feed/index.ts';
import { Permissions } from '../mqtt/auth/index.ts';
import type { DeviceObserver, Ingress } from '../mqtt/server/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';

export interface UploadsOptions {
  config: BrokerConfig;
  authenticator: Authenticator;
  store: BrokerStore;
  ingress: Ingress;
  intake: FairIntake;
  observer: DeviceObserver;
  counters: Counters;
  clock: Clock;
  log: Logger;
  onLogin: (identity: Identity) => void;
  isDraining: () => boolean;
  isStopping: () => boolean;
}

const CLIENT_ID = 'http';
/** `removedIssue` distinguishes the device from an earlier one of the same name. */
const memorySchema = z.object({ removedIssue: z.int().optional(), memory: z.record(z.string(), z.string()) });

/** Turns authenticated requests into journalled messages of the device's account. */
export class Uploads {
  readonly #options: UploadsOptions;
  /** Backpressure applies to the account, since each request has its own connection. */
  readonly #shares = new Map<string, IntakeShare>();

  constructor(options: UploadsOptions) {
    this.#options = options;
  }

  /** Resolves with the response's body once the messages are as durable as an acknowledged PUBLISH. */
  async take(
    identity: Identity,
    address: string,
    request: Pick<Upload, 'query' | 'body'>,
  ): Promise<string | undefined> {
    const { config, authenticator, store, ingress, intake, observer, clock } = this.#options;
    const [{ site }, { directory }, device] = [config, authenticator, identity.username];
    const { httpKind, removedIssue } = directory.records.get(device) ?? {};
    if (!isHttpKind(httpKind)) throw new LatticeError('FORMAT_UNSUPPORTED', "This release lacks the device's kind.");
    const read = await HTTP_KINDS[httpKind].load();
    if (!authenticator.isCurrent(identity)) throw new LatticeError('AUTH_FAILED', 'The token was revoked.');
    if (this.#options.isDraining()) throw new LatticeError('BROKER_DRAINING', `"${config.id}" is being drained.`);
    this.#assertCanAcknowledge();
    observer.loggedIn(device, address);
    this.#options.onLogin(identity);
    const publisher = { describe: () => ({ account: device, clientId: CLIENT_ID }), resume() {}, keepAlive() {} };
    const share = this.#shares.getOrInsertComputed(device, () => intake.open(publisher));
    if (share.allowedBytes() === 0)
      throw new LatticeError('UPLOAD_THROTTLED', 'The gateways are behind; nothing was stored.');

    const memoryTopic = `lattice/v1/${site}/http/${device}`;
    const [retained] = store.state.retained.matching(memoryTopic);
    const saved = retained && tryParseJson(retained.payload, memorySchema);
    const memory = (saved?.removedIssue === removedIssue && saved?.memory) || {};
    const before = JSON.stringify(memory);
    const { messages, reply, refusal } = read({ ...request, site, device, memory, receivedMs: clock.wallMs() });
    const permissions = new Permissions({ site, acl: config.acl, directory }, identity, CLIENT_ID);
    // No ACL covers the reserved topic, so that of the account's `state` applies.
    const own = meshTopic(site, device, 'state');
    const forbidden = messages.find(({ topic }) => !permissions.mayPublish(parseInfluxTopic(topic) ? own : topic));
    if (forbidden) throw new LatticeError('TOPIC_FORBIDDEN', `"${device}" may not publish to "${forbidden.topic}".`);
    if (JSON.stringify(memory) !== before)
      ingress.publishOwn(memoryTopic, Buffer.from(JSON.stringify({ removedIssue, memory })), { qos: 1, retain: true });
    try {
      await Promise.all(messages.map((message) => ingress.takeUpload(device, message, share)));
    } catch (error) {
      ingress.noteRefusal(error);
      // Replace the error's message, which would reveal file paths on the server.
      throw store.refusal ?? new LatticeError(codeOf(error), "The broker's journal cannot be written.");
    }
    this.#assertCanAcknowledge();
    if (refusal !== undefined) throw refusal;
    return reply;
  }

  /** A broker that is cut off or stopping completes its pending writes without a second copy, so they must not be acknowledged. */
  #assertCanAcknowledge(): void {
    const { store, isStopping } = this.#options;
    if (store.refusal !== undefined) throw store.refusal;
    if (isStopping()) throw new LatticeError('UNREACHABLE', 'The broker is stopping.');
  }
}

import { createHmac, randomBytes } from 'node:crypto';
import type { AccountDirectory } from '../../../core/auth/index.ts';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { type InputRouter, isChatter, parseInfluxTopic } from '../../../core/inputs/index.ts';
import {
  clip,
  DeviceMatcher,
  type Occurrence,
  RejectionLog,
  type Trace,
  Traces,
} from '../../../core/inputs/trace/index.ts';
import {
  type BrokerFindings,
  type Inquiry,
  MESH_ROOT,
  meshTopic,
  type Rejection,
  type Sighting,
  TRACE_LIMITS,
  type TraceHop,
} from '../../../core/protocol/index.ts';
import type { BrokerConfig } from '../../config/config.ts';
import { permissionsOf, WrongPasswordError } from '../../mqtt/auth/index.ts';
import type { Connection, DeviceObserver, ObservedMessage, RefusedClient } from '../../mqtt/server/index.ts';
import { NO_SHARD, type Receipt } from '../../persistence/state/index.ts';

const UNKNOWN_ACCOUNT =
  'Unknown account, or wrong password for a device that was never added; `lattice device add` creates the account.';
const OTHER_USERNAME = 'A client with this client id sent an unknown username.';

export interface DeviceWatchOptions {
  config: Pick<BrokerConfig, 'id' | 'site' | 'acl'>;
  routeOf: InputRouter;
  directory: AccountDirectory;
  clock: Clock;
  isConnected: (account: string) => boolean;
}

/** At the limit, the oldest login is evicted. */
const LOGINS_MAX = 20_000;
const NOTHING = { hiddenTopics: [], logins: [], rejections: [], unattributed: [], isFull: false, filtered: [] };

export class DeviceWatch implements DeviceObserver {
  readonly #options: DeviceWatchOptions;
  readonly #matcher: DeviceMatcher;
  readonly #traces: Traces<Sighting>;
  readonly #logins = new Map<string, { address: string; atMs: number }>();
  /** Rejections of known accounts are logged separately, so that made-up usernames cannot evict them. */
  readonly #ofAccounts = new RejectionLog();
  /** Failed logins with unknown usernames, keyed by an HMAC of the name, because it may be a password typed in the wrong field. */
  readonly #ofUnknownUsers = new RejectionLog();
  readonly #unattributed = new RejectionLog();
  readonly #macKey = randomBytes(32);

  constructor(options: DeviceWatchOptions) {
    this.#options = options;
    this.#matcher = new DeviceMatcher(options.config.site, options.routeOf);
    this.#traces = new Traces(options.clock, TRACE_LIMITS.brokerMessagesMax);
  }

  follows(topic: string, publisher: Pick<Connection, 'identity'>): boolean {
    return this.#traces.open.length > 0 && this.#tracesOf(topic, publisher.identity?.username ?? '').length > 0;
  }

  loggedIn(account: string, address: string): void {
    this.#logins.delete(account);
    if (this.#logins.size >= LOGINS_MAX) this.#logins.delete(this.#logins.keys().next().value as string);
    this.#logins.set(account, { address, atMs: this.#nowMs() });
  }

  loginRefused({ address, account, username, clientId }: RefusedClient, error: LatticeError): void {
    const refusal = (reason: string): Occurrence => this.#occurrence('login', error.code, reason, address);
    const name = account ?? username;
    if (name && (account !== undefined || this.#isKnown(name))) {
      this.#refuseAccount(name, refusal(loginReason(error, name, this.#options.directory)));
      return;
    }
    const anonymous = refusal(name ? unknownUserReason(error) : error.message);
    if (clientId && this.#isKnown(clientId)) {
      this.#refuseAccount(clientId, name && error.code === 'AUTH_FAILED' ? refusal(OTHER_USERNAME) : anonymous);
    } else if (!name) this.#unattributed.add(address, anonymous);
    if (!name) return;
    this.#ofUnknownUsers.add(this.#macOf(name), anonymous);
    this.#stop(anonymous, (trace) => trace.device === name && this.#matcher.accountsOf(trace).length > 0);
  }

  publishRefused({ address, account = '' }: RefusedClient, error: LatticeError, topic?: string): void {
    this.#refuseAccount(account, { ...this.#occurrence('publish', error.code, error.message, address), topic });
  }

  journalRefused(
    { identity, address }: Pick<Connection, 'identity' | 'address'>,
    error: unknown,
    topic?: string,
  ): void {
    // Replace the error's message, which would reveal file paths on the server.
    const refusal = new LatticeError(codeOf(error), "The broker's journal cannot be written.");
    this.publishRefused({ address, account: identity?.username }, refusal, topic);
  }

  received({ topic, payload, qos, retain }: ObservedMessage, account: string, receipt: Receipt | undefined): void {
    if (this.#traces.open.length === 0 || (retain && payload.length === 0)) return;
    if (receipt === undefined ? topic.startsWith(`${MESH_ROOT}/`) || isChatter(topic) : receipt.shard === NO_SHARD)
      return;
    const { id: broker } = this.#options.config;
    const receivedMs = receipt?.receivedMs ?? this.#nowMs();
    const at = { hop: 'broker', node: broker, atMs: receivedMs } as const;
    const unread = 'No input reads this topic, so only subscribers get it. To store it, use `lattice input add`.';
    const hop: TraceHop =
      receipt === undefined
        ? { ...at, state: 'stopped', code: 'NO_INPUT', detail: unread }
        : { ...at, state: 'passed', detail: `received ${payload.length} bytes at QoS ${qos}` };
    for (const trace of this.#tracesOf(topic, account)) {
      const id = trace.idOf({ broker, receivedMs, topic, payload });
      this.#traces.add(trace, id, { id, broker, receivedMs, topic, account, shard: receipt?.shard, hops: [hop] });
    }
  }

  /** Responds to a gateway's inquiry. `passesLinks`: whether link filters let a topic reach the gateway. */
  inspect(inquiry: Inquiry, topics: readonly string[], passesLinks: (topic: string) => boolean): BrokerFindings {
    const { config, directory, isConnected } = this.#options;
    const permissions = permissionsOf({ ...config, directory }, inquiry.user);
    if (!permissions.mayRead(meshTopic(inquiry.site, inquiry.device, 'state')))
      return { ...NOTHING, isForbidden: true, account: 'none' };
    // Let every user see rejections on `$` topics: no ACL grants those, so a device's mistake there would otherwise stay hidden.
    const mayRead = (topic: string): boolean => {
      const writer = permissions.isScoped ? undefined : parseInfluxTopic(topic)?.account;
      return topic.startsWith('$') || (writer === undefined ? permissions.mayRead(topic) : mayWatch(writer));
    };
    // Only operators see logins of users and unknown names. Others could guess at a password typed as a username, or watch people
    // log in.
    const isOperator = inquiry.user.role === 'operator';
    const mayWatch = (account: string): boolean =>
      permissions.mayRead(`${MESH_ROOT}/${config.site}/${account}/state`) &&
      (isOperator || (directory.users.get(account)?.role ?? 'client') === 'client');
    const isVisible = ({ topic, account }: Pick<Rejection, 'topic' | 'account'>): boolean =>
      topic === undefined ? (account === undefined ? isOperator : mayWatch(account)) : mayRead(topic);
    const accounts = this.#matcher.accountsOf(inquiry).filter(mayWatch);
    const record = accounts.map((account) => directory.records.get(account)).find((each) => each !== undefined);
    const trace = this.#traces.renew(inquiry);
    const sightings = trace && [...trace.entries.values()].filter(isVisible);
    return {
      isForbidden: false,
      hiddenTopics: topics.filter((topic) => !mayRead(topic)),
      account: record === undefined ? 'none' : record.isRemoved ? 'removed' : 'registered',
      logins: accounts.flatMap((account) => {
        const login = this.#logins.get(account);
        const http = directory.records.get(account)?.httpKind !== undefined && { isHttp: true as const };
        return login === undefined
          ? []
          : { ...login, ...http, broker: config.id, account, isOpen: isConnected(account) };
      }),
      rejections: [
        ...this.#ofAccounts.find((each, account) => this.#concerns(inquiry, each, account) && isVisible(each)),
        ...(isOperator && accounts.length > 0 ? this.#ofUnknownUsers.of(this.#macOf(inquiry.device)) : []),
      ],
      unattributed: isOperator ? this.#unattributed.find(() => true) : [],
      sightings,
      isFull: trace?.isFull ?? false,
      filtered: (sightings ?? []).flatMap(({ id, topic }) => (topic === undefined || passesLinks(topic) ? [] : id)),
    };
  }

  stop(): void {
    this.#traces.stop();
  }

  #tracesOf(topic: string, account: string): Trace<Sighting>[] {
    return this.#traces.open.filter((trace) => this.#matcher.matches(trace, topic, account));
  }

  #concerns(subject: Trace<Sighting> | Inquiry, { topic }: Pick<Rejection, 'topic'>, account: string): boolean {
    if (topic !== undefined) return this.#matcher.matches(subject, topic, account);
    return this.#matcher.accountsOf(subject).includes(account);
  }

  #refuseAccount(account: string, occurrence: Occurrence): void {
    const refusal = { ...occurrence, account };
    this.#ofAccounts.add(account, refusal);
    this.#stop(refusal, (trace) => this.#concerns(trace, refusal, account));
  }

  #stop(refusal: Occurrence, concerns: (trace: Trace<Sighting>) => boolean): void {
    const { node, atMs, code, reason, stage, address, account, topic } = refusal;
    for (const trace of this.#traces.open.filter(concerns)) {
      const id = `${node}/refused/${atMs}/${trace.entries.size}`;
      const detail = clip(stage === 'login' ? `Login from ${address} refused. ${reason}` : reason);
      const hops: TraceHop[] = [{ hop: 'broker', node, atMs, state: 'stopped', code, detail }];
      this.#traces.add(trace, id, { id, broker: node, receivedMs: atMs, topic: topic && clip(topic), account, hops });
    }
  }

  #occurrence(stage: Rejection['stage'], code: string, reason: string, address: string): Occurrence {
    return { atMs: this.#nowMs(), node: this.#options.config.id, stage, code, reason, address };
  }

  /** Whether the account is known to exist. A device with a derived password has no record, so it is known only after a login. */
  #isKnown(name: string): boolean {
    const { records, users, lockOuts } = this.#options.directory;
    return records.has(name) || users.has(name) || lockOuts.has(name) || this.#logins.has(name);
  }

  #macOf(name: string): string {
    return createHmac('sha256', this.#macKey).update(name).digest('base64');
  }

  #nowMs(): number {
    return Math.floor(this.#options.clock.wallMs());
  }
}

/** Why a known account's login failed, in more detail than the client receives. */
function loginReason(error: LatticeError, name: string, directory: AccountDirectory): string {
  if (error.code !== 'AUTH_FAILED') return error.message;
  if (directory.records.get(name)?.isRemoved) return 'The account was removed.';
  if (!(error instanceof WrongPasswordError)) return error.message;
  if (directory.lockOuts.has(name)) return 'Wrong password, or one that `lattice device lock-out` revoked.';
  return 'Wrong password, or one that has been replaced.';
}

/** Why an unknown username's login failed. Must not quote the name. */
function unknownUserReason({ code, message }: LatticeError): string {
  if (code === 'AUTH_FAILED') return UNKNOWN_ACCOUNT;
  return code === 'AUTH_THROTTLED' ? 'Too many failed logins.' : message;
}

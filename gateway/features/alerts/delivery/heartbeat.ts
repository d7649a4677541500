import type { Logger } from 'pino';
import type { SiteKeyRing } from '../../../../core/auth/index.ts';
import { LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import type { HeartbeatCalls, HeartbeatRequest, HeartbeatView } from '../../../../core/protocol/alerts/heartbeat.ts';
import type { Finding } from '../../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import { revisionOf } from '../../../collections/index.ts';
import {
  callUrl,
  DeliveryError,
  decryptDestinations,
  describeDestinations,
  encryptDestinations,
} from '../../notifications/index.ts';
import type { HeartbeatSetting } from '../collection.ts';
import type { Report } from '../core/index.ts';
import type { Mirror } from '../state/mirror.ts';
import { HEARTBEAT_KEY } from '../state/records.ts';

const RETRY_MS = 10_000;
const HINTS = { 404: 'the service does not know this URL, or its monitor is paused', 429: 'use a longer interval' };

export interface HeartbeatOptions {
  gateway: string;
  mirror: Pick<Mirror, 'records'>;
  peers: () => Report[];
  /** How many readings this gateway has stored, and why it cannot store any at present. */
  storage: () => { stored: number; fault: string | undefined };
  /** Why the site cannot evaluate its rules or deliver their notifications. */
  alertingFault?: () => string | undefined;
  keys: SiteKeyRing;
  clock: Clock;
  log: Logger;
}

/**
 * Calls an external uptime monitor's URL periodically, as long as readings are being stored and alerting works. Of the gateways that are
 * able to call, only the one whose name sorts first does.
 */
export class Heartbeat {
  readonly own: HeartbeatCalls = { calls: 0, failures: 0, paused: 'no reading has been stored yet' };
  readonly #options: HeartbeatOptions;
  #stored: { count: number; atMs: number | undefined } | undefined;
  #last: { secret: string; atMs: number } | undefined;

  constructor(options: HeartbeatOptions) {
    this.#options = options;
  }

  get isSet(): boolean {
    return this.#options.mirror.records.has(HEARTBEAT_KEY);
  }

  settingOf({ url, intervalMs, idleMs }: HeartbeatRequest): HeartbeatSetting {
    const destinations = [{ channel: 'webhook', url } as const];
    const host = describeDestinations(destinations)[0]?.label.split(' ').at(-1) ?? '';
    return { host, intervalMs, idleMs, secret: encryptDestinations(destinations, this.#options.keys) };
  }

  view(): HeartbeatView | undefined {
    if (!this.isSet) return undefined;
    const { host, intervalMs, idleMs } = this.#setting();
    const all = [this.own, ...this.#options.peers().flatMap(({ heartbeat }) => heartbeat ?? [])];
    const active = all.filter(({ paused }) => paused === undefined);
    const failing = active.find(({ failure }) => failure !== undefined);
    const sum = (name: 'calls' | 'failures'): number => all.reduce((total, each) => total + each[name], 0);
    return {
      host,
      intervalMs,
      idleMs,
      calls: sum('calls'),
      failures: sum('failures'),
      lastCallMs: Math.max(...all.map(({ lastCallMs = 0 }) => lastCallMs)) || undefined,
      failure: failing?.failure,
      httpStatus: failing?.httpStatus,
      paused: active.length > 0 ? undefined : this.own.paused,
      revision: revisionOf(this.#setting()),
    };
  }

  /** Reports a heartbeat that the monitor refuses. A deleted or paused monitor raises no alarm itself, so only the site can notice. */
  findings(): Finding[] {
    const isRefused = this.view()?.httpStatus === 404;
    return isRefused ? [findingOf('ALERT_UNDELIVERED', { aspect: 'heartbeat' }, { cause: HINTS[404] })] : [];
  }

  /** Call about once a second while the URL is set. */
  async tick(signal: AbortSignal): Promise<void> {
    const { gateway, peers, clock, log } = this.#options;
    const { own } = this;
    const { secret, intervalMs, idleMs } = this.#setting();
    const nowMs = clock.monotonicMs();
    own.paused = this.#pausedBy(nowMs, idleMs) ?? this.#options.alertingFault?.();
    const isOthers = peers().some(
      (peer) =>
        peer.gateway < gateway && peer.heartbeat && (peer.heartbeat.paused ?? peer.heartbeat.failure) === undefined,
    );
    if (isOthers || this.#last?.secret !== secret) [own.failure, own.httpStatus] = [undefined, undefined];
    const waitMs = own.failure === undefined ? intervalMs : Math.min(intervalMs, RETRY_MS);
    if (own.paused !== undefined || isOthers || (this.#last?.secret === secret && nowMs - this.#last.atMs < waitMs))
      return;
    this.#last = { secret, atMs: nowMs };
    try {
      await this.call(signal);
      [own.failure, own.httpStatus, own.lastCallMs] = [undefined, undefined, Math.round(clock.wallMs())];
      own.calls++;
    } catch (error) {
      if (signal.aborted) return;
      if (own.failure === undefined)
        log.warn({ reason: messageOf(error) }, 'failed to call the heartbeat URL; retrying');
      own.failure = messageOf(error);
      own.httpStatus = error instanceof DeliveryError ? error.httpStatus : undefined;
      own.failures++;
    }
  }

  /** Uses GET, the only method that both healthchecks.io and every version of Uptime Kuma accept. Rejects with a DeliveryError. */
  async call(signal: AbortSignal): Promise<void> {
    const [{ url }] = decryptDestinations(this.#setting().secret, this.#options.keys) as unknown as [{ url: string }];
    await callUrl(url, { method: 'GET', hints: HINTS, statusIn }, signal);
  }

  #pausedBy(nowMs: number, idleMs: number): string | undefined {
    const { stored, fault } = this.#options.storage();
    if (stored !== this.#stored?.count) this.#stored = { count: stored, atMs: this.#stored && nowMs };
    if (fault !== undefined) return fault;
    if (this.#stored.atMs === undefined) return 'no reading has been stored yet';
    return nowMs - this.#stored.atMs > idleMs ? 'no reading has been stored lately' : undefined;
  }

  #setting(): HeartbeatSetting {
    const record = this.#options.mirror.records.get(HEARTBEAT_KEY);
    if (record === undefined) throw new LatticeError('ALERT_RULE_UNKNOWN', 'No heartbeat URL is set.');
    return JSON.parse(record.value) as HeartbeatSetting;
  }
}

/** healthchecks.io, and older versions of Uptime Kuma, respond with status 200 even to a ping that they ignore. */
function statusIn(body: string): number | undefined {
  if (body.startsWith('OK (rate limited)')) return 429;
  return body.startsWith('OK (not found)') || body.startsWith('{"ok":false') ? 404 : undefined;
}

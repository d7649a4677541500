import type { Logger } from 'pino';
import { issuedPassword } from '../../../core/auth/index.ts';
import { duration, oneLine } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { CallServer, MemoryCallRecords } from '../../../core/device/calls/index.ts';
import type { Point, Poll, Poller, Polling, ScheduledJob, Scheduler } from '../../../core/inputs/polling/index.ts';
import type { PollState } from '../../../core/protocol/index.ts';
import { BrokerLink, type LinkOptions } from './link.ts';
import { methodsOf } from './methods.ts';
import { StateMessages } from './states.ts';
import { UsualFields } from './usual-fields.ts';

const ERROR_LENGTH_MAX = 300;
/** The share of skipped polls is averaged over about `polls`, and is a problem above `shareMax`. */
const SKIPS = { polls: 10, shareMax: 0.25 };

/** What the polled devices of one gateway share. The clock's wallMs() returns mesh time. */
export interface Host extends Pick<LinkOptions, 'site' | 'connector' | 'clock'> {
  gateway: string;
  siteKey: string;
  timeZone: () => string;
  scheduler: Scheduler;
  counts: { polls: number; failed: number; skipped: number };
  /** The present name of an account's device, which may have been renamed. */
  nameOf(account: string): string;
  /** The latest values that an account's device has reported, and how it was polled. */
  latestOf(account: string): { values: Poll['values']; poll?: PollState | undefined };
  log: Logger;
}

export interface Assignment extends Polling {
  poller: Poller;
  /** The account, with the issue number of its password and the time of its last change. */
  name: string;
  issue: number;
  revision: number;
}

/** Acts for a polled device on MQTT: publishes its readings, availability and polling state, and answers its calls. */
export class PolledDevice {
  readonly assignment: Assignment;
  readonly #host: Host;
  readonly #link: BrokerLink;
  readonly #points: Point[];
  readonly #messages: StateMessages;
  readonly #usual: UsualFields;
  /** Set while connected to a broker. */
  #active: { job: ScheduledJob; calls: CallServer } | undefined;
  /** Undefined until the first poll on this connection. */
  #state: PollState['state'] | undefined;
  #lastError: Pick<PollState, 'error' | 'errorMs'> = {};
  #announcedName = '';
  #announcedZone = '';
  #skippedShare = 0;

  constructor(host: Host, assignment: Assignment) {
    const { name, issue, poller, settings } = assignment;
    this.assignment = assignment;
    this.#host = host;
    this.#points = poller.pointsOf(settings);
    this.#messages = new StateMessages(this.#points, () =>
      Object.entries(host.latestOf(name).values).flatMap(([metric, value]) => (value === null ? [] : metric)),
    );
    // Ignores the fields from before a change of the polling settings, since the device may now return different ones.
    const { values, poll } = host.latestOf(name);
    this.#usual = new UsualFields(poll?.revision === assignment.revision ? values : {});
    this.#link = new BrokerLink({
      ...host,
      username: name,
      password: issuedPassword(host.siteKey, name, issue),
      onUp: () => this.#activate(),
      onDown: () => void this.#deactivate(),
      onMessage: (kind, payload) => {
        if (kind === 'cmd') void this.#active?.calls.take(payload);
        // The will of the gateway that polled before can arrive after this one's first poll.
        else if (payload.toString() === 'offline' && (this.#state ?? 'failed') !== 'failed') this.#announce();
      },
    });
  }

  get problem(): string | undefined {
    if (this.#link.fault !== undefined) return `It has no connection to a broker: ${this.#link.fault}.`;
    if ((this.#state ?? 'ok') !== 'ok') return this.#lastError.error;
    if (this.#skippedShare <= SKIPS.shareMax) return undefined;
    return `Its endpoint is too slow for a poll every ${duration(this.assignment.everyMs)}; raise --every.`;
  }

  start(): void {
    this.#link.connect();
  }

  /** Leaves the device offline, unless this gateway continues with new settings. */
  async stop(isContinued: boolean): Promise<void> {
    await Promise.all([this.#deactivate(), this.#link.close(isContinued)]);
  }

  #activate(): void {
    const { scheduler, clock, gateway, timeZone } = this.#host;
    const { poller, node = gateway } = this.assignment;
    const job = scheduler.add({
      ...this.assignment,
      timeZone,
      poller: node === gateway ? poller : unreachable(poller, node),
      onPoll: (result, skipped) =>
        this.#report(result instanceof Error ? result : (this.#usual.faultOf(result) ?? result), skipped),
    });
    const calls = new CallServer({
      methods: methodsOf(job, this.#points, clock),
      records: new MemoryCallRecords(),
      clock,
      nowMs: () => clock.wallMs(),
      answer: async (reply) => this.#link.publish('reply', JSON.stringify(reply)),
    });
    this.#active = { job, calls };
  }

  async #deactivate(): Promise<void> {
    const job = this.#active?.job;
    [this.#active, this.#state] = [undefined, undefined];
    await job?.remove();
  }

  #report(result: Poll | Error, skippedBefore: number): void {
    const { counts, clock, log, nameOf } = this.#host;
    const { name } = this.assignment;
    const isFailed = result instanceof Error;
    const isDropped = !isFailed && this.#link.isBlocked;
    const skipped = skippedBefore + Number(isDropped);
    counts.polls++;
    counts.failed += Number(isFailed);
    counts.skipped += skipped;
    this.#skippedShare += (skipped / (skipped + 1) - this.#skippedShare) / SKIPS.polls;
    if (isDropped) return;
    if (!isFailed || this.#state !== 'failed') {
      const messages = isFailed ? this.#messages.ofFailure() : this.#messages.ofPoll(result, clock.wallMs());
      for (const message of messages) this.#link.publish('state', message);
    }
    const error = oneLine(isFailed ? result.message : result.errors.join(' '), ERROR_LENGTH_MAX);
    const state = isFailed ? 'failed' : error === '' ? 'ok' : 'partial';
    if (state !== this.#state || (state !== 'ok' && error !== this.#lastError.error)) {
      if (state !== 'ok') {
        // An outage keeps its start when its cause changes.
        const errorMs = state === this.#state ? this.#lastError.errorMs : Math.round(clock.wallMs());
        this.#lastError = { error, errorMs };
        log.warn({ code: 'POLL_FAILED', device: name }, error);
      } else if (this.#state !== undefined) log.info({ device: name }, 'polling works again');
      this.#state = state;
    } else if (nameOf(name) === this.#announcedName && this.#host.timeZone() === this.#announcedZone) return;
    this.#announce();
  }

  #announce(): void {
    const { gateway, nameOf, timeZone } = this.#host;
    const { name, kind, poller, settings, everyMs, revision, node = gateway } = this.assignment;
    const outputs = this.#points.flatMap((point) => (point.writable === 'switch' ? point.name : []));
    const state = this.#state ?? 'failed';
    const source = poller.sourceOf(settings);
    const poll: PollState = {
      source,
      everyMs,
      timeZone: timeZone(),
      node,
      revision,
      outputs,
      state,
      ...this.#lastError,
    };
    [this.#announcedName, this.#announcedZone] = [nameOf(name), timeZone()];
    this.#link.publish('availability', state === 'failed' ? 'offline' : 'online', true);
    const meta = { name: this.#announcedName, model: kind, source: 'sensor', reportIntervalMs: everyMs, poll };
    this.#link.publish('meta', JSON.stringify(meta), true);
  }
}

/** Takes the place of a poller whose device only another node can reach. */
function unreachable(poller: Poller, node: string): Poller {
  const open = () => Promise.reject(new LatticeError('POLL_FAILED', `Only ${node} polls it, and is down.`));
  return { ...poller, endpointOf: () => ({ key: node, isLocal: false }), open };
}

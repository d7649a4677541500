import { ERROR_CODES } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import {
  clip,
  type DeviceMatcher,
  RejectionLog,
  type Subject,
  type Trace,
  Traces,
} from '../../../core/inputs/trace/index.ts';
import {
  deviceKey,
  type Inquiry,
  plainAccount,
  type Rejection,
  type StampedReading,
  TRACE_LIMITS,
  type TraceHop,
} from '../../../core/protocol/index.ts';
import type { Readable, Span } from '../buffer/index.ts';
import type { Arrival, DecodedMessage, IntakeObserver, Refusal } from '../ingest/index.ts';
import type { RejectedRecord, TargetStatus } from '../replication/index.ts';
import type { Findings } from './findings.ts';
import { Journey } from './journey.ts';

export interface PipelineWatchOptions {
  gateway: string;
  /** Maps the name in a device's topics, by which trace requests identify it, to the name that its readings have after a rename. */
  nameOf?: (subject: Subject) => string | undefined;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  matcher: DeviceMatcher;
  storesOf: (record: Readable) => string[];
  stores: () => TargetStatus[];
  /** Why the buffer is refusing records, if it is. */
  bufferFault: () => Pick<TraceHop, 'code' | 'detail'> | undefined;
}

/** Tolerated broker clock lag, so that new messages are not mistaken for a backlog. */
const CLOCK_SLACK_MS = 250;
/** A trace accepts no more messages once it is following this many readings. */
const READINGS_MAX = 10_000;

/** Records this gateway's rejections, and follows messages for `lattice trace`. Without a trace, each hook costs one check. */
export class PipelineWatch implements IntakeObserver {
  readonly #options: PipelineWatchOptions;
  readonly #traces: Traces<Journey>;
  readonly #rejections = new RejectionLog();
  /** Traced messages with readings that some store has not yet accepted. */
  readonly #moving = new Set<Journey>();

  constructor(options: PipelineWatchOptions) {
    this.#options = options;
    this.#traces = new Traces(options.clock, TRACE_LIMITS.gatewayMessagesMax, ({ entries }) => {
      for (const journey of entries.values()) this.#moving.delete(journey);
    });
  }

  get isTracing(): boolean {
    return this.#traces.open.length > 0;
  }

  decoded(arrival: Arrival, message: DecodedMessage): void {
    const { gateway, clock, matcher, storesOf } = this.#options;
    const { origin: broker, topic, receivedMs, shard } = arrival;
    const account = plainAccount(arrival.account);
    if (broker === undefined) return;
    for (const trace of this.#traces.open) {
      if (receivedMs < trace.startedMs - CLOCK_SLACK_MS) continue;
      // Also looks for the device among the decoded readings, since some payloads name one or more devices themselves.
      const own = partOf(message, trace, this.#options.nameOf?.(trace));
      if (own === undefined && !matcher.matches(trace, topic, account)) continue;
      const id = trace.idOf({ ...arrival, broker });
      const sighting = { id, broker, receivedMs, topic, account, shard };
      const journey = new Journey(sighting, own ?? message, { gateway, clock, storesOf });
      if (!journey.isSettled) this.#moving.add(journey);
      this.#traces.add(trace, id, journey, readingsIn(trace) + journey.readings >= READINGS_MAX);
    }
  }

  buffered(record: Readable, position: number): void {
    if (this.#moving.size === 0) return;
    for (const journey of this.#moving) journey.buffered(record, position);
  }

  copied(store: string, span: Span): void {
    for (const journey of this.#moving) {
      journey.copied(store, span);
      if (journey.isSettled) this.#moving.delete(journey);
    }
  }

  invalid({ source, topic, account: marked, error }: Refusal): void {
    const account = plainAccount(marked);
    const subject = source === undefined ? `${account} ${clip(topic)}` : deviceKey(source.site, source.device);
    this.#reject(subject, { stage: 'decoder', code: error.code, reason: error.message, topic, account });
  }

  /** Call before `copied` for the same write. */
  rejected(store: string, rejected: readonly RejectedRecord[]): void {
    for (const { record, reason } of rejected) {
      if (record.type !== 'reading') continue;
      const subject = deviceKey(record.reading.site, record.reading.device);
      this.#reject(subject, { stage: 'store', code: 'STORE_REJECTED', reason: `${store}: ${reason}` });
      for (const journey of this.#moving) journey.rejected(store, record.reading, reason);
    }
  }

  dropped({ site, device, position }: Subject & { position: number }): void {
    this.#reject(deviceKey(site, device), {
      stage: 'buffer',
      code: 'BUFFER_BOUND',
      reason: ERROR_CODES.BUFFER_BOUND.what,
    });
    for (const journey of this.#moving) journey.dropped(position);
  }

  has(inquiry: Inquiry): boolean {
    return this.#traces.has(inquiry);
  }

  /** This gateway's findings. `sightings` is undefined if no trace was requested, or the limit on traces is reached. */
  inspect(inquiry: Inquiry): Pick<Findings, 'rejections' | 'sightings' | 'sinceMs' | 'isFull' | 'bufferFault'> {
    const { matcher, stores, bufferFault } = this.#options;
    const key = deviceKey(inquiry.site, inquiry.device);
    const presentKey = deviceKey(inquiry.site, this.#options.nameOf?.(inquiry) ?? inquiry.device);
    const rejections = this.#rejections.find(
      ({ topic, account = '' }, subject) =>
        subject === (topic === undefined ? presentKey : key) ||
        (topic !== undefined && matcher.matches(inquiry, topic, account)),
    );
    const trace = this.#traces.renew(inquiry);
    const state = { stores: stores(), bufferFault: bufferFault() };
    const sightings = trace && Array.from(trace.entries.values(), (journey) => journey.sighting(state));
    const sinceMs = trace && trace.startedMs - CLOCK_SLACK_MS;
    return { rejections, sightings, sinceMs, isFull: trace?.isFull ?? false, bufferFault: state.bufferFault };
  }

  stop(): void {
    this.#traces.stop();
  }

  #reject(subject: string, cause: Pick<Rejection, 'stage' | 'code' | 'reason' | 'topic' | 'account'>): void {
    const { gateway, clock } = this.#options;
    this.#rejections.add(subject, { ...cause, node: gateway, atMs: Math.floor(clock.wallMs()) });
  }
}

function partOf(
  { records, refusals, duplicates }: DecodedMessage,
  subject: Subject,
  name = subject.device,
): DecodedMessage | undefined {
  const isOwn = (source: Pick<StampedReading, 'site' | 'device'> | undefined, device = name): boolean =>
    source?.device === device && source.site === subject.site;
  const part = {
    records: records.filter((record) => record.type === 'reading' && isOwn(record.reading)),
    refusals: refusals.filter(({ source }) => isOwn(source, subject.device)),
    duplicates: duplicates.filter((reading) => isOwn(reading)),
  };
  return part.records.length + part.refusals.length + part.duplicates.length > 0 ? part : undefined;
}

function readingsIn({ entries }: Trace<Journey>): number {
  return [...entries.values()].reduce((sum, { readings }) => sum + readings, 0);
}

import type { Logger } from 'pino';
import { codeOf, type ErrorCode, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import {
  meshTopic,
  parseMeshTopic,
  parseShadowRequest,
  type ShadowDocument,
  type ShadowKind,
  shadowJson,
} from '../../../core/protocol/index.ts';
import type { Shadows } from './shadows.ts';

/** Limit on uncommitted desired-state changes; further ones are refused and counted. */
const IN_FLIGHT_MAX = 64;

/** The HTTP-style status for each error, as AWS IoT shadow responses use them. */
const STATUS_OF: Partial<Record<ErrorCode, number>> = {
  SHADOW_INVALID: 400,
  COORDINATION_REJECTED: 400,
  STATE_VALUE_INVALID: 400,
  SHADOW_UNKNOWN: 404,
  SHADOW_VERSION: 409,
  TRANSACTION_ABORTED: 409,
  SHADOW_BUSY: 429,
  TRANSACTION_IN_DOUBT: 503,
  SETTINGS_NOT_LOADED: 503,
  STATE_FULL: 503,
  STATE_BEHIND: 503,
};

export function shadowStatusOf(error: unknown): number {
  return STATUS_OF[codeOf(error)] ?? 500;
}

export interface ShadowRequestsOptions {
  site: string;
  shadows: Pick<Shadows, 'get' | 'desire' | 'report'>;
  isOwner: (site: string, device: string) => boolean;
  /** QoS 1. */
  publish: (topic: string, payload: string) => Promise<void>;
  clock: Clock;
  log: Logger;
}

type Request = 'shadow/get' | 'shadow/update' | 'shadow/set';
const REQUESTS: ReadonlySet<ShadowKind> = new Set<Request>(['shadow/get', 'shadow/update', 'shadow/set']);

export class ShadowRequests {
  readonly #options: ShadowRequestsOptions;
  readonly counters = { answered: 0, refused: 0 };
  #inFlight = 0;

  constructor(options: ShadowRequestsOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the message may be acknowledged, which for a report is once it is durable. A `set` does not wait for consensus,
   * so as not to block later messages; its result goes to `accepted`. Never rejects.
   */
  async take(topic: string, payload: Uint8Array): Promise<void> {
    const { site, isOwner } = this.#options;
    const parsed = parseMeshTopic(topic);
    if (parsed === undefined || parsed.site !== site || !isRequest(parsed.kind)) return;
    const { device, kind } = parsed;
    if (!isOwner(site, device)) return;
    const answered = this.#answer(device, kind, payload);
    if (kind !== 'shadow/set') await answered;
  }

  async #answer(device: string, kind: Request, payload: Uint8Array): Promise<void> {
    let clientToken: string | undefined;
    try {
      const json = shadowJson(payload);
      clientToken = tokenIn(json);
      const answer = await this.#carryOut(device, kind, json);
      this.counters.answered++;
      this.#publish(device, `${kind}/accepted`, answer, clientToken);
    } catch (error) {
      this.counters.refused++;
      const refusal = {
        code: shadowStatusOf(error),
        message: messageOf(error),
        timestamp: Math.floor(this.#options.clock.wallMs() / 1_000),
      };
      this.#publish(device, `${kind}/rejected`, refusal, clientToken);
    }
  }

  async #carryOut(device: string, kind: Request, json: unknown): Promise<object> {
    const { site, shadows } = this.#options;
    if (kind === 'shadow/get') {
      const found = shadows.get(site, device);
      if (found === undefined) throw new LatticeError('SHADOW_UNKNOWN', `${device} has no shadow.`);
      return found;
    }
    const request = parseShadowRequest(json);
    if (kind === 'shadow/update') {
      await shadows.report(site, device, request);
      return partOf(shadows.get(site, device), 'reported', request.state.reported);
    }
    if (this.#inFlight >= IN_FLIGHT_MAX)
      throw new LatticeError('SHADOW_BUSY', `${IN_FLIGHT_MAX} shadow requests are already in flight.`);
    this.#inFlight++;
    try {
      // Records the author as `mqtt`: the broker has authorized the request, but does not pass on the user name.
      return partOf(await shadows.desire(site, device, request, 'mqtt'), 'desired', request.state.desired);
    } finally {
      this.#inFlight--;
    }
  }

  #publish(device: string, kind: ShadowKind, answer: object, clientToken: string | undefined): void {
    const { site, publish, log } = this.#options;
    const message = JSON.stringify({ ...answer, ...(clientToken === undefined ? {} : { clientToken }) });
    // Only logs a failed publish, since a client that gets no response retries.
    publish(meshTopic(site, device, kind), message).catch((error: unknown) =>
      log.debug({ device, kind, reason: messageOf(error) }, 'failed to publish a shadow response'),
    );
  }
}

function isRequest(kind: string): kind is Request {
  return (REQUESTS as ReadonlySet<string>).has(kind);
}

/** The `accepted` response: the requested state, with its current version and timestamps. */
function partOf(document: ShadowDocument | undefined, part: 'desired' | 'reported', asked: object | null | undefined) {
  const { metadata, version = 0, timestamp } = document ?? {};
  const names = Object.keys(asked ?? {}).filter((name) => metadata?.[part]?.[name] !== undefined);
  const times = Object.fromEntries(names.map((name) => [name, metadata?.[part]?.[name]]));
  return { state: { [part]: asked }, metadata: { [part]: times }, version, timestamp };
}

function tokenIn(json: unknown): string | undefined {
  const token = (json as { clientToken?: unknown } | null)?.clientToken;
  return typeof token === 'string' && Buffer.byteLength(token) <= 64 ? token : undefined;
}

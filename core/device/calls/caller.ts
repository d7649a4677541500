import { tryParseJson } from '../../base/bytes/index.ts';
import { assertNesting, ERROR_CODES, type ErrorCode, LatticeError } from '../../base/errors/index.ts';
import { type Clock, delay, repeat } from '../../base/time/index.ts';
import { type DeviceCommand, type DeviceReply, deviceReplySchema, type TopicKind } from '../../protocol/index.ts';

/** The device topics that a caller must subscribe to, including retained messages. */
export const CALLER_HEARS: readonly TopicKind[] = ['availability', 'reply'];

export interface DeviceCallerOptions {
  clock: Clock;
  /** Publishes to the device's topic `cmd` at QoS 1. */
  publish: (payload: string) => Promise<void>;
}

/** How long to wait for the device's retained availability message, which arrives right after the SUBACK. */
const AVAILABILITY_TIMEOUT_MS = 2_000;
/** The interval for resending a call, which can be lost because the device subscribes at QoS 0 and may be switching brokers. */
const REPEAT_MS = 1_000;

/** Makes one call to one device. The calling code subscribes to the device's topics and passes their messages to `heard`. */
export class DeviceCaller {
  readonly #options: DeviceCallerOptions;
  readonly #available = Promise.withResolvers<boolean>();
  readonly #answered = Promise.withResolvers<DeviceReply>();
  #id: string | undefined;

  constructor(options: DeviceCallerOptions) {
    this.#options = options;
  }

  heard(kind: TopicKind, payload: string): void {
    if (kind === 'availability') this.#available.resolve(payload === 'online');
    if (kind !== 'reply') return;
    const reply = tryParseJson(payload, deviceReplySchema);
    if (reply !== undefined && reply.id === this.#id) this.#answered.resolve(reply);
  }

  /**
   * Resolves with the device's result. Throws DEVICE_UNKNOWN or DEVICE_OFFLINE without sending the call, DEVICE_CALL_LATE after
   * the deadline, or the device's error code.
   */
  async call(request: Pick<DeviceCommand, 'id' | 'method' | 'params'>, timeoutMs: number): Promise<unknown> {
    const { clock, publish } = this.#options;
    assertNesting(request.params, 'DEVICE_ARGUMENTS_INVALID', 'The argument object');
    const notAfter = Math.round(clock.wallMs() + timeoutMs);
    const over = new AbortController();
    const late = delay(clock, timeoutMs, over.signal);
    this.#id = request.id;
    try {
      await this.#checkAvailability(over.signal);
      const ask = (): Promise<void> => publish(JSON.stringify({ ...request, notAfter }));
      const asked = ask();
      const asking = repeat(clock, REPEAT_MS, () => ask().catch(() => {}));
      over.signal.addEventListener('abort', () => asking.cancel());
      const reply = await Promise.race([asked.then(() => this.#answered.promise), late]);
      if (reply === undefined) throw new LatticeError('DEVICE_CALL_LATE', `No response within ${timeoutMs / 1_000} s.`);
      if ('code' in reply) throw errorOf(reply);
      assertNesting(reply.result, 'NESTING_TOO_DEEP', 'The call was executed, but its result');
      return reply.result;
    } finally {
      over.abort();
    }
  }

  async #checkAvailability(signal: AbortSignal): Promise<void> {
    const silence = delay(this.#options.clock, AVAILABILITY_TIMEOUT_MS, signal);
    const isOnline = await Promise.race([this.#available.promise, silence]);
    if (isOnline === undefined)
      throw new LatticeError('DEVICE_UNKNOWN', 'The mesh has no online status for the device.');
    if (!isOnline)
      throw new LatticeError('DEVICE_OFFLINE', 'The device reported offline, or its broker lost the connection.');
  }
}

/** Converts a device's error reply. Unknown codes, which third-party devices may use, become DEVICE_CALL_FAILED. */
function errorOf({ code, reason }: Extract<DeviceReply, { code: string }>): LatticeError {
  if (Object.hasOwn(ERROR_CODES, code)) return new LatticeError(code as ErrorCode, reason);
  return new LatticeError('DEVICE_CALL_FAILED', `${code}: ${reason}`);
}

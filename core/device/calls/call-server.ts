import { tryParseJson } from '../../base/bytes/index.ts';
import { assertNesting, codeOf, LatticeError, messageOf } from '../../base/errors/index.ts';
import { type Clock, waitAtMost } from '../../base/time/index.ts';
import { type DeviceCommand, type DeviceReply, deviceCommandSchema } from '../../protocol/index.ts';
import type { Method } from './method.ts';
import type { CallRecords } from './records.ts';

/*
 * The device side of RPC. Callers retry with the same id, and each id is executed at most once:
 *
 * - The reply is recorded before it is sent, and retries get the recorded reply. A method that is polled may opt out.
 * - A method with side effects is recorded before it starts. If the device stops midway, retries get an error.
 * - A call that arrives after its deadline is not started.
 */

export interface CallServerOptions {
  methods: Readonly<Record<string, Method>>;
  records: CallRecords;
  clock: Clock;
  /** Mesh time in Unix ms. While it is undefined, deadlines are not checked. */
  nowMs: () => number | undefined;
  /** Resolves when the reply has been delivered or lost. */
  answer: (reply: DeviceReply) => Promise<void>;
}

const IN_FLIGHT_MAX = 16;
/** How long to wait for a reply's acknowledgement. */
const ANSWER_TIMEOUT_MS = 2_000;

export class CallServer {
  readonly #options: CallServerOptions;
  readonly #inFlight = new Map<string, Promise<void>>();

  constructor(options: CallServerOptions) {
    this.#options = options;
  }

  /** Handles a `cmd` message. An invalid one is ignored, since it has no id to reply to. Never rejects. */
  async take(payload: Uint8Array): Promise<void> {
    const call = tryParseJson(payload, deviceCommandSchema);
    // Ignore invalid calls, and retries of a call in flight, which the original's reply will answer.
    if (call === undefined || this.#inFlight.has(call.id)) return;
    if (this.#inFlight.size >= IN_FLIGHT_MAX) {
      const busy = new LatticeError('DEVICE_BUSY', `${IN_FLIGHT_MAX} calls are already in flight.`);
      await this.#options.answer(refusal(call.id, busy));
      return;
    }
    const done = this.#serve(call).finally(() => this.#inFlight.delete(call.id));
    this.#inFlight.set(call.id, done);
    await done;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#inFlight.values());
  }

  async #serve(call: DeviceCommand): Promise<void> {
    const { answer, clock } = this.#options;
    const { reply, afterwards } = await this.#replyTo(call).catch((error: unknown) => ({
      reply: refusal(call.id, error),
      afterwards: undefined,
    }));
    await waitAtMost(clock, ANSWER_TIMEOUT_MS, answer(reply));
    // Run the method's follow-up action, ignoring failures: the reply is already sent, so they cannot be reported.
    await afterwards?.().catch(() => {});
  }

  async #replyTo(call: DeviceCommand): Promise<{ reply: DeviceReply; afterwards?: Method['afterwards'] }> {
    const { methods, records } = this.#options;
    const { id } = call;
    const known = await records.find(id);
    if (known === 'begun') throw new LatticeError('DEVICE_CALL_INTERRUPTED', 'The device stopped during the call.');
    if (known !== undefined) return { reply: known };
    this.#checkDeadline(call);
    const method = Object.hasOwn(methods, call.method) ? methods[call.method] : undefined;
    if (method === undefined) {
      const names = Object.keys(methods).join(', ');
      throw new LatticeError('DEVICE_METHOD_UNKNOWN', `Unknown method "${call.method}"; available: ${names}.`);
    }
    assertNesting(call.params, 'DEVICE_ARGUMENTS_INVALID', 'The argument object');
    const run = method.prepare(call.params, call);
    if (method.hasEffect) await records.noteBegun(id);
    let reply: DeviceReply;
    let { afterwards } = method;
    try {
      reply = { id, result: (await run()) ?? null };
    } catch (error) {
      reply = refusal(id, error);
      afterwards = undefined;
    }
    if (method.isRecorded !== false) await records.noteAnswer(reply);
    return { reply, afterwards };
  }

  #checkDeadline({ notAfter }: DeviceCommand): void {
    const lateMs = (this.#options.nowMs() ?? Number.NEGATIVE_INFINITY) - (notAfter ?? Number.POSITIVE_INFINITY);
    if (!(lateMs > 0)) return;
    throw new LatticeError(
      'DEVICE_CALL_LATE',
      `The call arrived ${Math.ceil(lateMs)} ms after its deadline, by the device's clock.`,
    );
  }
}

function refusal(id: string, error: unknown): DeviceReply {
  const code = codeOf(error);
  return { id, code: code === 'INTERNAL' ? 'DEVICE_CALL_FAILED' : code, reason: messageOf(error) };
}

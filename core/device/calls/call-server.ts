import { tryParseJson } from '../../bytes/index.ts';
import { assertNesting, codeOf, LatticeError, messageOf } from '../../errors/index.ts';
import { type DeviceCommand, type DeviceReply, deviceCommandSchema } from '../../protocol/index.ts';
import { type Clock, waitAtMost } from '../../time/index.ts';
import type { Method } from './method.ts';
import type { CallRecords } from './records.ts';

/*
 * A device's side of calls. Messages may be lost, so whoever asks asks again, with the same id; and each id is carried out once:
 *
 * - Its answer is noted before it is sent, and a repeated call gets that.
 * - A method with an effect is noted before it is begun. If the device stops in the middle of it, nobody can tell how far it came, so a
 *   repeated call gets that as an answer instead of a second effect.
 * - A call that comes after its deadline, held back by a link that was down, is not begun.
 */

export interface CallServerOptions {
  methods: Readonly<Record<string, Method>>;
  records: CallRecords;
  clock: Clock;
  /** What time it is for whoever asks, epoch ms; undefined while that is not known here, and then no call is too late. */
  nowMs: () => number | undefined;
  /** Resolves when the answer has arrived, or was lost. */
  answer: (reply: DeviceReply) => Promise<void>;
}

const UNDER_WAY_MAX = 16;
/** For an answer that nobody acknowledges. */
const ANSWER_TIMEOUT_MS = 2_000;

export class CallServer {
  readonly #options: CallServerOptions;
  readonly #underWay = new Map<string, Promise<void>>();

  constructor(options: CallServerOptions) {
    this.#options = options;
  }

  /** Takes what came in under `cmd`. What is no call is left alone, since nobody could tell whose answer it is. Never rejects. */
  async take(payload: Uint8Array): Promise<void> {
    const call = tryParseJson(payload, deviceCommandSchema);
    // Who asks again while it is being done hears the one answer.
    if (call === undefined || this.#underWay.has(call.id)) return;
    if (this.#underWay.size >= UNDER_WAY_MAX) {
      const busy = new LatticeError('DEVICE_BUSY', `${UNDER_WAY_MAX} calls are already in flight.`);
      await this.#options.answer(refusal(call.id, busy));
      return;
    }
    const done = this.#serve(call).finally(() => this.#underWay.delete(call.id));
    this.#underWay.set(call.id, done);
    await done;
  }

  /** Resolves when nothing is being done any more. */
  async stop(): Promise<void> {
    await Promise.all(this.#underWay.values());
  }

  async #serve(call: DeviceCommand): Promise<void> {
    const { answer, clock } = this.#options;
    const { reply, afterwards } = await this.#replyTo(call).catch((error: unknown) => ({
      reply: refusal(call.id, error),
      afterwards: undefined,
    }));
    await waitAtMost(clock, ANSWER_TIMEOUT_MS, answer(reply));
    // Whoever asked has its answer: there is nobody left to tell.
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
    const run = method.prepare(call.params);
    if (method.hasEffect) await records.noteBegun(id);
    let reply: DeviceReply;
    let { afterwards } = method;
    try {
      reply = { id, result: (await run()) ?? null };
    } catch (error) {
      reply = refusal(id, error);
      afterwards = undefined;
    }
    await records.noteAnswer(reply);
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

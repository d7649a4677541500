import { isDeepStrictEqual } from 'node:util';
import type { Timer } from '../../../core/base/time/index.ts';
import {
  decodeMessage,
  encodeMessage,
  type Path,
  type StateChange,
  SWIM_DEFAULTS,
  Swim,
  type SwimEvent,
  type SwimMessage,
  type SwimOptions,
} from '../../../gateway/cluster/membership/core/index.ts';
import { Violation } from '../violation.ts';
import type { Boot, Machine, ProcessEvent, ProcessId, Program } from '../world/index.ts';

export interface Wire {
  path: Path;
  message: SwimMessage;
}

export const nameOf = (process: ProcessId): string => `g${process}`;
export const processOf = (name: string): ProcessId => Number(name.slice(1));

/** A datagram's space for a message, after 64-character names, the MAC and the counters (gateway/cluster/membership/wire). */
const MESSAGE_BYTES_MAX = 960;
/** Every nth message goes through the codec, to check its size and round trip. */
const CODED_EVERY = 64;
const TICK = 1;

export interface MemberWatch {
  onStart(process: ProcessId, member: SimMember): void;
  onChange(process: ProcessId, change: StateChange): void;
  onSent(process: ProcessId): void;
}

/** One boot of a gateway: the production Swim on a simulated machine. */
export class SimMember implements Program<Wire> {
  readonly swim: Swim;
  readonly #machine: Machine<Wire, never>;
  readonly #watch: MemberWatch;
  #timer: { dueMs: number; timer: Timer } | undefined;
  #sent = 0;

  constructor(machine: Machine<Wire, never>, watch: MemberWatch, options: Partial<SwimOptions>) {
    this.#machine = machine;
    this.#watch = watch;
    this.swim = new Swim({ ...SWIM_DEFAULTS, ...options, name: nameOf(machine.id), random: machine.random });
  }

  do(event: SwimEvent): void {
    const effects = this.swim.step(event, this.#machine.monotonicMs());
    for (const effect of effects) {
      switch (effect.type) {
        case 'send':
          this.#send(processOf(effect.to), effect.path, effect.message);
          break;
        case 'changed':
          this.#machine.trace(() => `holds ${JSON.stringify(effect.change)}`);
          this.#watch.onChange(this.#machine.id, effect.change);
          break;
        case 'note':
          this.#machine.trace(() => `note ${JSON.stringify(effect.note)}`);
          break;
      }
    }
    this.#arm();
  }

  onEvent(event: ProcessEvent<Wire>): void {
    if (event.type === 'message') this.do({ type: 'message', from: nameOf(event.from), ...event.message });
    else if (event.type === 'timer') {
      this.#timer = undefined;
      this.do({ type: 'tick' });
    }
  }

  #send(to: ProcessId, path: Path, message: SwimMessage): void {
    this.#sent += 1;
    if (this.#sent % CODED_EVERY === 1) checkCodec(message);
    this.#watch.onSent(this.#machine.id);
    this.#machine.send(to, { path, message });
  }

  /** Arms the timer only if it must fire earlier. A timer that fires too early re-arms itself, which is cheaper than resetting it. */
  #arm(): void {
    const dueMs = this.swim.nextDueMs;
    if (dueMs === Number.POSITIVE_INFINITY || (this.#timer !== undefined && this.#timer.dueMs <= dueMs)) return;
    this.#timer?.timer.cancel();
    this.#timer = { dueMs, timer: this.#machine.setTimer(dueMs - this.#machine.monotonicMs(), TICK) };
  }
}

export function memberBoot(watch: MemberWatch, options: Partial<SwimOptions>): Boot<Wire, never> {
  return (machine) => {
    const member = new SimMember(machine, watch, options);
    watch.onStart(machine.id, member);
    return member;
  };
}

function checkCodec(message: SwimMessage): void {
  const bytes = encodeMessage(message);
  if (bytes.length > MESSAGE_BYTES_MAX) throw new Violation(`a message of ${bytes.length} bytes`);
  const said = decodeMessage(bytes);
  if (!isDeepStrictEqual(said, message)) throw new Violation(`a message that comes out as ${JSON.stringify(said)}`);
}

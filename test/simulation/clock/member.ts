import type { Random } from '../../../core/base/random/index.ts';
import type { MeshTime } from '../../../core/device/clock-sync/mesh-time/index.ts';
import {
  CLOCK_NODE_DEFAULTS,
  type ClockEffect,
  type ClockEvent,
  type ClockMessage,
  ClockNode,
  clockMessageSchema,
  type SavedClock,
} from '../../../gateway/clock-sync/core/index.ts';
import type { Boot, DiskContents, Machine, ProcessEvent, ProcessId, Program } from '../world/index.ts';

export type Wire =
  | { type: 'probe'; t1Ms: number; asker: string }
  | { type: 'reply'; t1Ms: number; t2Ms: number; t3Ms: number; asker: string; boot: string }
  | { type: 'clock'; message: ClockMessage };

/** The errors that a faulty gateway adds to its messages. */
export interface Lie {
  /** Added to the timestamps of its probe replies. */
  stampMs(monotonicMs: number): number;
  /** Added to the mesh time in its reports. */
  shownMs(monotonicMs: number): number;
}

/** A year before the simulation's start time. */
const PLAUSIBLE_SINCE_MS = 1_704_067_200_000;
const JUMP_MS_MIN = 500;
const TICK = 0;
const BOOT_RANDOM = 1_000_000_000;

export const nameOf = (process: ProcessId): string => `g${process}`;
const processOf = (name: string): ProcessId => Number(name.slice(1));

/** One boot of a gateway: the production ClockNode, a probe responder, and a disk for its saved frequency. */
export class SimMember implements Program<Wire> {
  readonly node: ClockNode;
  readonly boot: string;
  readonly #machine: Machine<Wire, SavedClock>;
  readonly #lie: Lie | undefined;
  /** When the gateway first synchronised, as follower or leader. */
  synchronisedAtMs: number | undefined;
  notes: string[] = [];
  #probes = new Map<number, ProcessId>();
  #nextTimer = 1;
  #wallAheadMs: number;

  constructor(machine: Machine<Wire, SavedClock>, disk: DiskContents<SavedClock>, lie: Lie | undefined) {
    this.#machine = machine;
    this.#lie = lie;
    this.boot = bootOf(machine.random);
    this.#wallAheadMs = machine.wallMs() - machine.monotonicMs();
    const saved = disk.checkpoint?.isIntact ? disk.checkpoint.value : undefined;
    const start = { monotonicMs: machine.monotonicMs(), wallMs: machine.wallMs(), saved };
    const own = { name: nameOf(machine.id), boot: this.boot, plausibleSinceMs: PLAUSIBLE_SINCE_MS };
    this.node = new ClockNode({ ...CLOCK_NODE_DEFAULTS, ...own }, start);
    this.#machine.setTimer(0, TICK);
  }

  at(): MeshTime {
    return this.node.at(this.#machine.monotonicMs());
  }

  monotonicMs(): number {
    return this.#machine.monotonicMs();
  }

  do(event: ClockEvent): void {
    this.#carryOut(this.node.step(event, this.#machine.monotonicMs()));
  }

  onEvent(event: ProcessEvent<Wire>): void {
    if (event.type === 'message') this.#onMessage(event.from, event.message);
    else if (event.type === 'timer') this.#onTimer(event.timer);
  }

  #onTimer(timer: number): void {
    if (timer !== TICK) {
      const peer = this.#probes.get(timer);
      this.#probes.delete(timer);
      if (peer !== undefined)
        this.#machine.send(peer, { type: 'probe', t1Ms: this.#machine.monotonicMs(), asker: this.boot });
      return;
    }
    const nowMs = this.#machine.monotonicMs();
    this.#watchSystemClock(nowMs);
    if (nowMs >= this.node.nextDueMs) this.do({ type: 'tick' });
    this.#machine.setTimer(Math.max(0.1, Math.min(this.node.nextDueMs - nowMs, 250)), TICK);
  }

  /** Reports a jump of the system clock to the node, as the production SystemClockWatch does. */
  #watchSystemClock(nowMs: number): void {
    const wallMs = this.#machine.wallMs();
    const byMs = wallMs - nowMs - this.#wallAheadMs;
    this.#wallAheadMs += byMs;
    if (Math.abs(byMs) >= JUMP_MS_MIN) this.do({ type: 'system', wallMs, isSuspend: false });
  }

  #onMessage(from: ProcessId, message: Wire): void {
    const nowMs = this.#machine.monotonicMs();
    switch (message.type) {
      case 'probe': {
        const stampMs = nowMs + (this.#lie?.stampMs(nowMs) ?? 0);
        this.#machine.send(from, {
          type: 'reply',
          t1Ms: message.t1Ms,
          asker: message.asker,
          boot: this.boot,
          t2Ms: stampMs,
          t3Ms: stampMs,
        });
        return;
      }
      case 'reply': {
        const { t1Ms, t2Ms, t3Ms, boot } = message;
        const exchange = { t1Ms, t2Ms, t3Ms, t4Ms: nowMs };
        // Drop replies to an earlier boot, whose timestamps come from another clock. The production prober detects them by
        // sequence number.
        if (message.asker !== this.boot) return;
        this.do({ type: 'exchange', peer: nameOf(from), boot, path: 'udp', exchange });
        return;
      }
      case 'clock':
        this.do({ type: 'message', from: nameOf(from), message: message.message });
    }
  }

  #carryOut(effects: readonly ClockEffect[]): void {
    for (const effect of effects) {
      switch (effect.type) {
        case 'send':
          this.#machine.send(processOf(effect.to), { type: 'clock', message: this.#said(effect.message) });
          break;
        case 'probe':
          for (let nth = 0; nth < effect.count; nth++) {
            const timer = this.#nextTimer++;
            this.#probes.set(timer, processOf(effect.peer));
            this.#machine.setTimer(nth * effect.spacingMs, timer);
          }
          break;
        case 'save':
          this.#machine.saveCheckpoint(effect.saved, 100, 0);
          break;
        case 'note':
          this.notes.push(effect.note.kind);
          if (effect.note.kind === 'synchronised') this.synchronisedAtMs = this.#machine.monotonicMs();
          this.#machine.trace(() => `note ${JSON.stringify(effect.note)}`);
          break;
      }
    }
  }

  #said(message: ClockMessage): ClockMessage {
    // Every outgoing message must pass the schema.
    const parsed = clockMessageSchema.parse(message);
    if (this.#lie === undefined || parsed.type !== 'report') return parsed;
    const { stretch } = parsed;
    const shownMs = stretch.shownMs + this.#lie.shownMs(this.#machine.monotonicMs());
    return { ...parsed, stretch: { ...stretch, shownMs } };
  }
}

export function memberBoot(
  lieOf: (process: ProcessId) => Lie | undefined,
  onStart: (process: ProcessId, member: SimMember) => void,
): Boot<Wire, SavedClock> {
  return (machine, disk) => {
    const member = new SimMember(machine, disk, lieOf(machine.id));
    onStart(machine.id, member);
    return member;
  };
}

function bootOf(random: Random): string {
  return random.below(BOOT_RANDOM).toString(36);
}

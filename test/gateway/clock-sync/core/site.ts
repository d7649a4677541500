import type { ClockStep } from '../../../../core/base/time/index.ts';
import {
  CLOCK_NODE_DEFAULTS,
  type ClockEffect,
  ClockNode,
  decodeClockMessage,
  encodeClockMessage,
  type SavedClock,
} from '../../../../gateway/clock-sync/core/index.ts';

export const WALL_MS = 1_800_000_000_000;
const DELAY_MS = 0.2;

interface Member {
  node: ClockNode;
  boot: string;
  /** Offset of the member's monotonic clock from simulated time. */
  aheadMs: number;
}

/** Clock nodes on a lossless network, stepped by the test. The first one leads. */
export class Site {
  readonly members = new Map<string, Member>();
  readonly notes: [string, string][] = [];
  readonly saved = new Map<string, SavedClock>();
  readonly steps: [string, ClockStep][] = [];
  probes = 0;
  /** Added to each probe's way to its member. */
  probeDelayMs = 0;
  nowMs = 1_000;
  #away = new Set<string>();

  readonly #options;

  constructor(walls: Record<string, number>, options = {}) {
    this.#options = { ...CLOCK_NODE_DEFAULTS, ...options };
    for (const [name, wallMs] of Object.entries(walls)) this.add(name, wallMs);
  }

  add(name: string, offMs: number, saved?: SavedClock): Member {
    const aheadMs = name.charCodeAt(name.length - 1) * 1_000;
    const boot = `boot ${name} ${this.nowMs}`;
    const start = { monotonicMs: this.nowMs + aheadMs, wallMs: WALL_MS + this.nowMs + offMs, saved };
    const member = { node: new ClockNode({ ...this.#options, name, boot }, start), boot, aheadMs };
    this.members.set(name, member);
    return member;
  }

  lead(leader: string, term: number): void {
    const members = [...this.members.keys()];
    for (const name of members) {
      this.do(name, { type: 'role', term, isMaster: name === leader, leader, members });
    }
  }

  do(name: string, event: Parameters<ClockNode['step']>[0]): void {
    const { node, aheadMs } = this.get(name);
    for (const effect of node.step(event, this.nowMs + aheadMs)) this.#carryOut(name, effect);
  }

  get(name: string): Member {
    return this.members.get(name) as Member;
  }

  at(name: string) {
    const { node, aheadMs } = this.get(name);
    return node.at(this.nowMs + aheadMs);
  }

  /** Sets a machine's system clock to the true time plus offMs. */
  setSystem(name: string, offMs: number): void {
    this.do(name, { type: 'system', wallMs: WALL_MS + this.nowMs + offMs, isSuspend: false });
  }

  /** How far each member's mesh time is from the true time, in whole seconds. */
  errorsS(): number[] {
    return [...this.members.keys()].map((name) => Math.round((this.at(name).ms - WALL_MS - this.nowMs) / 1_000) + 0);
  }

  doubts() {
    return [...this.members.values()].map(({ node, aheadMs }) => node.doubt(this.nowMs + aheadMs));
  }

  causes(name: string): string[] {
    return this.steps.filter(([member]) => member === name).map(([, { cause }]) => cause);
  }

  cut(name: string): void {
    this.#away.add(name);
  }

  reconnect(name: string): void {
    this.#away.delete(name);
  }

  /** Suspends these machines, including their monotonic clocks. They detect the suspend on resume. */
  sleep(names: readonly string[], forMs: number): void {
    this.nowMs += forMs;
    for (const name of names) this.get(name).aheadMs -= forMs;
    for (const name of names) {
      this.do(name, { type: 'system', wallMs: WALL_MS + this.nowMs, isSuspend: true });
      this.do(name, { type: 'slept', forMs });
    }
  }

  run(forMs: number): void {
    for (const endMs = this.nowMs + forMs; this.nowMs < endMs; this.nowMs += 50) {
      for (const name of this.members.keys()) this.do(name, { type: 'tick' });
    }
  }

  #carryOut(from: string, effect: ClockEffect): void {
    const { aheadMs } = this.get(from);
    if (effect.type === 'note') this.notes.push([from, effect.note.kind]);
    if (effect.type === 'step') this.steps.push([from, effect.step]);
    if (effect.type === 'probe') this.probes += effect.count;
    if (effect.type === 'save') this.saved.set(from, effect.saved);
    const to = effect.type === 'send' ? effect.to : effect.type === 'probe' ? effect.peer : undefined;
    if (to === undefined || this.#away.has(to) || this.#away.has(from)) return;
    const peer = this.get(to);
    if (effect.type === 'send') {
      const message = effect.message;
      this.do(to, { type: 'message', from, message: decodeClockMessage(encodeClockMessage(message)) });
      return;
    }
    const t1Ms = this.nowMs + aheadMs - 2 * DELAY_MS - this.probeDelayMs;
    const t2Ms = this.nowMs - DELAY_MS + peer.aheadMs;
    const exchange = { t1Ms, t2Ms, t3Ms: t2Ms, t4Ms: this.nowMs + aheadMs };
    this.do(from, { type: 'exchange', peer: to, boot: peer.boot, path: 'udp', exchange });
  }
}

export const spread = (site: Site): number => {
  const all = [...site.members.keys()].map((name) => site.at(name).ms);
  return Math.max(...all) - Math.min(...all);
};

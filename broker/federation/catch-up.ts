import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { type Clock, repeat, type Timer } from '../../core/base/time/index.ts';

export interface CatchUpOptions {
  brokerId: string;
  /** Random id of this process run. */
  boot: string;
  clock: Clock;
  reachable: () => readonly string[];
  send: (to: string, kind: string, body: Buffer) => void;
  /** The end of this broker's journal. */
  position: () => number;
  /** Whether `node` has acknowledged this broker's stream up to `position`. */
  hasReached: (node: string, position: number) => boolean;
}

interface CatchUpRequest {
  missing: Set<string>;
  finish: (hasCaughtUp: boolean) => void;
}

interface PendingReply {
  from: string;
  id: string;
  position: number;
  sinceMs: number;
}

export const CATCH_UP = 'catch-up';
export const CAUGHT_UP = 'caught-up';
const RETRY_MS = 200;
/** A pending request expires after this long. */
const PENDING_MS_MAX = 10_000;
/** Limit on pending requests. Further ones are ignored, and their senders retry. */
const PENDING_MAX = 4_096;

const requestSchema = z.object({ id: z.string().max(64), node: z.string().max(256) });
const answerSchema = z.object({ id: z.string().max(64) });

/**
 * Detects when a target broker has received everything published in the mesh so far. Each broker notes its journal's end and
 * responds once the target has acknowledged its stream up to there.
 */
export class CatchUp {
  readonly #options: CatchUpOptions;
  readonly #requests = new Map<string, CatchUpRequest>();
  /** Pending requests, by target broker and request. */
  readonly #pending = new Map<string, Map<string, PendingReply>>();
  #asked = 0;
  #pendingCount = 0;

  constructor(options: CatchUpOptions) {
    this.#options = options;
  }

  /** Resolves true once `node` has everything published so far at reachable brokers, or false on timeout. */
  caughtUp(node: string, timeoutMs: number): Promise<boolean> {
    const { brokerId, boot, clock, reachable, send } = this.#options;
    const id = `${boot}/${++this.#asked}`;
    const body = Buffer.from(JSON.stringify({ id, node }));
    return new Promise((resolve) => {
      const missing = new Set([brokerId, ...reachable()].filter((each) => each !== node));
      const ask = (): void => {
        for (const to of missing) {
          if (to === brokerId) this.#addPending(brokerId, id, node);
          else send(to, CATCH_UP, body);
        }
      };
      const timers: Timer[] = [repeat(clock, RETRY_MS, ask), clock.setTimer(timeoutMs, () => finish(false))];
      const finish = (hasCaughtUp: boolean): void => {
        for (const timer of timers) timer.cancel();
        this.#requests.delete(id);
        resolve(hasCaughtUp);
      };
      this.#requests.set(id, { missing, finish });
      ask();
    });
  }

  /** Handles a request to report when a third broker has caught up with this one. */
  onQuestion(from: string, body: Buffer): void {
    const question = tryParseJson(body, requestSchema);
    if (question !== undefined) this.#addPending(from, question.id, question.node);
  }

  onAnswer(from: string, body: Buffer): void {
    const answer = tryParseJson(body, answerSchema);
    if (answer !== undefined) this.#answered(from, answer.id);
  }

  onAdvanced(node: string): void {
    for (const { from, id, position } of this.#pending.get(node)?.values() ?? []) {
      if (!this.#options.hasReached(node, position)) continue;
      this.#settle(node, from, id);
      if (from === this.#options.brokerId) this.#answered(from, id);
      else this.#options.send(from, CAUGHT_UP, Buffer.from(JSON.stringify({ id })));
    }
  }

  onLeft(nodes: readonly string[]): void {
    for (const id of [...this.#requests.keys()]) for (const node of nodes) this.#answered(node, id);
  }

  onTick(): void {
    const deadlineMs = this.#options.clock.monotonicMs() - PENDING_MS_MAX;
    for (const [node, owed] of this.#pending) {
      for (const { from, id, sinceMs } of owed.values()) if (sinceMs < deadlineMs) this.#settle(node, from, id);
    }
  }

  stop(): void {
    for (const { finish } of [...this.#requests.values()]) finish(false);
  }

  #addPending(from: string, id: string, node: string): void {
    const { clock, position } = this.#options;
    const owed = this.#pending.get(node) ?? new Map<string, PendingReply>();
    const key = keyOf(from, id);
    if (!owed.has(key) && this.#pendingCount < PENDING_MAX) {
      this.#pending.set(node, owed.set(key, { from, id, position: position(), sinceMs: clock.monotonicMs() }));
      this.#pendingCount += 1;
    }
    this.onAdvanced(node);
  }

  #settle(node: string, from: string, id: string): void {
    const owed = this.#pending.get(node);
    if (owed?.delete(keyOf(from, id)) !== true) return;
    this.#pendingCount -= 1;
    if (owed.size === 0) this.#pending.delete(node);
  }

  #answered(from: string, id: string): void {
    const question = this.#requests.get(id);
    if (question?.missing.delete(from) === true && question.missing.size === 0) question.finish(true);
  }
}

function keyOf(from: string, id: string): string {
  return `${from} ${id}`;
}

import { tryParseJson } from '../../core/base/bytes/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { aborted, type Clock, delay, type Timer } from '../../core/base/time/index.ts';
import {
  clientIdOf,
  type MovedDelivery,
  MovedReader,
  type SessionImage,
  sessionImageSchema,
} from '../persistence/state/index.ts';
import type { MoveAnswer, MoveRequest, MoveStep } from './move-protocol.ts';

export interface SessionImporterOptions {
  clientId: string;
  /** The timestamp of the claim that authorizes the import. */
  stampMs: number;
  clock: Clock;
  /** Best effort, to the source broker. */
  send: (request: MoveRequest) => void;
  /** Persists subscriptions and packet ids. */
  install: (image: SessionImage) => Promise<void>;
  /** Resolves once those subscriptions have propagated, or on timeout. */
  settle: () => Promise<unknown>;
  /**
   * Resolves once both brokers have everything published so far at the reachable brokers, or the source becomes unreachable. The result is
   * whether every broker was reachable.
   */
  catchUp: (signal: AbortSignal) => Promise<boolean>;
  /** While the client is offline, it is enough to fetch the source's new messages when it connects. */
  isConnected: () => boolean;
  /** Called once if the source keeps its session until an unreachable broker returns. */
  onKept: () => void;
  /** Persists deliveries at the front of the queue, skipping duplicates. */
  adopt: (deliveries: MovedDelivery[]) => Promise<void>;
  /** Called once the source broker has deleted its session. */
  finish: () => Promise<void>;
  /** Called at most once, when delivery may start. */
  onReady: () => void;
}

const RETRY_DELAY_MS = 200;
const RETRY_DELAY_MS_MAX = 2_000;
/** Extra wait for messages still on their way to the source broker, in case the subscriptions did not propagate in time. */
const LINGER_MS = 1_000;
/** While the source keeps its session, its new messages are fetched at least this often. */
const LINGER_MS_MAX = 8_000;

interface Expected {
  step: MoveStep;
  run: number;
  page: number;
  resolve: (answer: MoveAnswer | undefined) => void;
}

/** Thrown to unwind the import when there is nothing left to fetch. */
class Ended extends Error {}

/** Imports one session from one broker (move-protocol.ts). Data is durable here before the source deletes it. */
export class SessionImporter {
  readonly #options: SessionImporterOptions;
  readonly #aborted = new AbortController();
  #expected: Expected | undefined;
  #run = 0;
  #isReady = false;
  /** Whether the source's latest answer was that it cannot give up the session yet. */
  isSourceBusy = false;

  constructor(options: SessionImporterOptions) {
    this.#options = options;
  }

  get isAborted(): boolean {
    return this.#aborted.signal.aborted;
  }

  /** Resolves when the import completes or is superseded. Rejects on a storage error. */
  async run(): Promise<void> {
    try {
      await this.#take();
    } catch (error) {
      if (!(error instanceof Ended)) throw error;
    } finally {
      this.#ready();
    }
  }

  answered(answer: MoveAnswer): void {
    const expected = this.#expected;
    if (expected?.step !== answer.step || expected.run !== answer.run || expected.page !== answer.page) return;
    if (answer.stampMs === this.#options.stampMs) expected.resolve(answer);
  }

  /** Call when the client has moved on or the broker stops. */
  abort(): void {
    this.#aborted.abort();
    this.#expected?.resolve(undefined);
  }

  async #take(): Promise<void> {
    const { clock, install, settle, onKept, isConnected, finish } = this.#options;
    await install(await this.#takeImage());
    await Promise.race([settle(), aborted(this.#aborted.signal)]);
    await this.#takeDeliveries('deliveries');
    this.#ready();
    await this.#ask('confirm', 0);
    for (let lingerMs = LINGER_MS; ; lingerMs = Math.min(lingerMs * 2, LINGER_MS_MAX)) {
      await delay(clock, lingerMs, this.#aborted.signal);
      const isPartial = !(await this.#catchUp());
      await this.#takeDeliveries('rest');
      if ((await this.#ask('end', 0, isPartial)).isLast) return finish();
      if (lingerMs === LINGER_MS) onKept();
      if (!isConnected()) return this.abort();
    }
  }

  /** Waits for both brokers to catch up, because a lagging link may still be delivering this session's messages to either. */
  async #catchUp(): Promise<boolean> {
    const isComplete = await this.#options.catchUp(this.#aborted.signal);
    if (this.isAborted) throw new Ended();
    return isComplete;
  }

  async #takeImage(): Promise<SessionImage> {
    const pages: Buffer[] = [];
    for await (const page of this.#pages('session', () => pages.splice(0))) pages.push(page);
    const parsed = sessionImageSchema.safeParse(tryParseJson(Buffer.concat(pages)));
    if (parsed.success) return parsed.data;
    throw new LatticeError('LINK_PROTOCOL', `The migrated session "${clientIdOf(this.#options.clientId)}" is invalid.`);
  }

  async #takeDeliveries(step: 'deliveries' | 'rest'): Promise<void> {
    let reader = new MovedReader();
    const restart = (): void => {
      reader = new MovedReader();
    };
    for await (const page of this.#pages(step, restart)) {
      const deliveries = reader.push(page);
      if (deliveries.length > 0) await this.#options.adopt(deliveries);
    }
  }

  async *#pages(step: MoveStep, onRestart: () => void): AsyncGenerator<Buffer> {
    this.#beginRun();
    for (let page = 0; ; page++) {
      const { status, body, isLast } = await this.#ask(step, page);
      if (status === 'restart') {
        onRestart();
        this.#beginRun();
        page = -1;
        continue;
      }
      yield body;
      if (isLast) return;
    }
  }

  /** Numbers a new transfer attempt by the clock, so that it exceeds those of earlier importers under the same claim. */
  #beginRun(): void {
    this.#run = Math.max(this.#run + 1, this.#options.clock.monotonicMs());
  }

  /** Retries until answered. Throws Ended if the session is no longer available. */
  async #ask(step: MoveStep, page: number, isPartial?: boolean): Promise<MoveAnswer> {
    const { clientId, stampMs, clock, send, finish } = this.#options;
    const run = this.#run;
    for (let delayMs = RETRY_DELAY_MS; ; delayMs = Math.min(delayMs * 2, RETRY_DELAY_MS_MAX)) {
      if (this.#aborted.signal.aborted) throw new Ended();
      let timer: Timer | undefined;
      const answer = await new Promise<MoveAnswer | undefined>((resolve) => {
        this.#expected = { step, run, page, resolve };
        timer = clock.setTimer(delayMs, () => resolve(undefined));
        send({ clientId, stampMs, step, run, page, isPartial });
      });
      timer?.cancel();
      this.#expected = undefined;
      this.isSourceBusy = answer?.status === 'busy';
      switch (answer?.status) {
        case undefined:
          continue;
        case 'busy':
          await delay(clock, delayMs, this.#aborted.signal);
          continue;
        case 'gone':
          this.#ready();
          // Keep deduplicating until that broker's backlog has arrived.
          await this.#catchUp();
          await finish();
          throw new Ended();
        case 'stale':
          throw new Ended();
        default:
          return answer as MoveAnswer;
      }
    }
  }

  #ready(): void {
    if (this.#isReady) return;
    this.#isReady = true;
    this.#options.onReady();
  }
}

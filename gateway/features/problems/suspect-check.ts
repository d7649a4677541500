import { messageOf } from '../../../core/base/errors/index.ts';
import type { Timer } from '../../../core/base/time/index.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { suspectsOf } from '../../../core/protocol/status/delivery.ts';
import { countStore, withDeleted } from '../../api/index.ts';
import type { Needs } from '../../wiring/index.ts';
import type { Survey } from './survey.ts';

/** The pause between checks doubles from `minMs`. It is also long enough for the checks to take at most `share` of the time. */
const PAUSE = { minMs: 10_000, maxMs: 3_600_000, share: 0.02 };

type Given = Needs<'connected' | 'expiry' | 'readings'>;

/**
 * Shrinks the allowance for possible retries, which would otherwise hide a loss of as many readings for good. If the store holds more
 * points than delivery accounting requires, that many suspects were no retries. A loss lowers the count, so a known one is added
 * back: it would otherwise keep as many suspects open, and pass as retries.
 */
export class SuspectCheck {
  readonly #site: Given;
  readonly #survey: Survey;
  #pauseMs = PAUSE.minMs;
  #tookMs = 0;
  #timer: Timer | undefined;
  #firstExchange: Timer | undefined;
  #isStopped = false;

  constructor(site: Given, survey: Survey) {
    this.#site = site;
    this.#survey = survey;
  }

  start(): void {
    const { delivery } = this.#site.readings.recovered;
    delivery.onSuspect = () => {
      if (this.#timer === undefined || this.#pauseMs > PAUSE.minMs) this.#schedule(PAUSE.minMs);
    };
    if (suspectsOf([{ delivery: delivery.status(() => false) }]).open > 0) delivery.onSuspect();
    this.#firstExchange = this.#site.clock.setTimer(PAUSE.minMs, () => void this.#survey.shareCleared(this.#peers));
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#firstExchange?.cancel();
  }

  get #peers(): string[] {
    const { id: own, members } = this.#site.config;
    return members.filter((id) => id !== own);
  }

  #schedule(pauseMs: number): void {
    this.#timer?.cancel();
    this.#pauseMs = pauseMs;
    if (this.#isStopped) return;
    this.#timer = this.#site.clock.setTimer(Math.max(pauseMs, this.#tookMs / PAUSE.share), () => void this.#run());
  }

  async #run(): Promise<void> {
    const { log } = this.#site;
    this.#timer = undefined;
    const isDone = await this.#check().catch((error: unknown) => {
      log.debug({ reason: messageOf(error) }, 'failed to check the possible retries');
      return false;
    });
    if (!isDone && this.#timer === undefined) this.#schedule(Math.min(2 * this.#pauseMs, PAUSE.maxMs));
  }

  /** Resolves with whether another check would be of no use. */
  async #check(): Promise<boolean> {
    const { config, clock, readings } = this.#site;
    const connected = this.#site.connected();
    if (outputOf(config.store).language === undefined) return true;
    const { delivery: own } = readings.recovered;
    if (own.journals.all.some(({ state }) => state === 'unreachable')) return false;
    const startMs = clock.monotonicMs();
    // Counts the store first, so that the gateways' counts include every reading that it has.
    const count = await countStore(config, clock, connected?.directory && connected.has, this.#site.expiry()?.current);
    this.#tookMs = clock.monotonicMs() - startMs;
    if (count.mayHaveExpired || count.mayCountTwice) return true;
    const { facts, nodes } = await this.#survey.run(this.#peers);
    const { gateways, delivery } = facts;
    if (delivery === undefined || gateways.length < config.members.length) return false;
    const { stored, queued, overwritten } = delivery.counts;
    const lost = Math.max(...nodes.flatMap((node) => [node.storeLacksAcknowledged, node.storeLacksReported ?? 0]));
    const surplus =
      withDeleted(count).points +
      (count.expired?.points ?? 0) +
      lost -
      (stored + queued - overwritten - delivery.storedRetries);
    const { open, cleared } = suspectsOf(gateways);
    own.clearSuspects(cleared + Math.max(0, Math.min(surplus, open)));
    await this.#survey.shareCleared(this.#peers);
    // Readings that arrive during a check hide as much of the surplus, so a later one may clear more.
    return (open <= surplus && queued === 0) || this.#pauseMs === PAUSE.maxMs;
  }
}

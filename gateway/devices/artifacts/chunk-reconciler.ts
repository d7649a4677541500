import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/errors/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';
import type { Catalogue } from './catalogue.ts';
import type { ChunkFiles } from './chunk-files.ts';
import type { ChunkExchange } from './exchange.ts';
import { planKeeping } from './placement.ts';

export interface ChunkReconcilerOptions {
  own: string;
  copies: number;
  /** Those that are thought to be there, this one among them. */
  gateways: () => readonly string[];
  catalogue: Pick<Catalogue, 'list'>;
  files: ChunkFiles;
  exchange: Pick<ChunkExchange, 'heldBy'>;
  /** From whoever has it; undefined when nobody does. */
  fetch: (chunk: string) => Promise<Buffer | undefined>;
  clock: Clock;
  log: Logger;
  /** Between two looks, ms: a gateway that starts again within that costs no copies. Default 10,000. */
  lookMs?: number;
}

const LOOK_MS = 10_000;
/** Of chunks of no artifact: an upload may take that long, and go on after a pause. */
const ORPHAN_MS = 3_600_000;

/** Sees to it that this gateway holds the chunks that it is to hold, and after a while no others. */
export class ChunkReconciler {
  readonly #options: ChunkReconcilerOptions;
  /** Chunks of no artifact, and since when. */
  readonly #orphans = new Map<string, number>();
  /** What there was to see when there was nothing to do: planning costs a hash for each chunk and gateway. */
  #settled: string | undefined;
  #timer: Timer | undefined;
  #looking: Promise<void> | undefined;
  #isStopped = false;
  readonly counters = { repaired: 0, repairsFailed: 0, letGo: 0 };
  /** Chunks that this gateway is to hold and could not get. */
  missing = 0;

  constructor(options: ChunkReconcilerOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock, lookMs = LOOK_MS } = this.#options;
    this.#timer ??= repeat(clock, lookMs, () => this.look());
  }

  /** Safe twice. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#looking;
  }

  /** Somebody needs them, as for an upload that goes on. */
  noteAsked(chunks: readonly string[]): void {
    for (const chunk of chunks) this.#orphans.delete(chunk);
  }

  /** Never rejects; a look that is under way is joined. */
  look(): Promise<void> {
    this.#looking ??= this.#look()
      .catch((error: unknown) => {
        this.#options.log.warn(
          { code: codeOf(error), reason: messageOf(error) },
          'artifact chunk reconciliation failed',
        );
      })
      .finally(() => {
        this.#looking = undefined;
      });
    return this.#looking;
  }

  async #look(): Promise<void> {
    const { own, copies, gateways, catalogue, files } = this.#options;
    const artifacts = await catalogue.list();
    const present = gateways();
    const seen = JSON.stringify([present, files.count, artifacts.map(({ manifest }) => manifest.root)]);
    if (seen === this.#settled) return;
    const wanted = new Set(artifacts.flatMap(({ release }) => release.chunks));
    const held = new Set(files.names());
    const plan = planKeeping({ own, gateways: present, copies, wanted, held });
    const isSettled = plan.missing.length + plan.surplus.length + plan.orphans.length === 0;
    this.#settled = isSettled ? seen : undefined;
    await this.#repair(plan.missing);
    await this.#letSurplusGo(plan.surplus);
    await this.#letOrphansGo(plan.orphans);
  }

  async #repair(missing: string[]): Promise<void> {
    const { files, fetch, log } = this.#options;
    let failed = 0;
    for (const chunk of missing) {
      if (this.#isStopped) return;
      try {
        const bytes = await fetch(chunk);
        if (bytes === undefined) {
          failed++;
          continue;
        }
        await files.write(chunk, bytes);
        this.counters.repaired++;
      } catch (error) {
        failed++;
        log.debug({ chunk, code: codeOf(error), reason: messageOf(error) }, 'failed to replicate a chunk');
      }
    }
    this.missing = failed;
    this.counters.repairsFailed += failed;
    if (missing.length > 0)
      log.info({ copied: missing.length - failed, missing: failed }, 'replicated chunks to this gateway');
  }

  /** Only what all that are to hold it have. */
  async #letSurplusGo(surplus: { chunk: string; holders: string[] }[]): Promise<void> {
    const { exchange, files } = this.#options;
    const asked = new Map<string, string[]>();
    for (const { chunk, holders } of surplus) {
      for (const holder of holders) asked.set(holder, [...(asked.get(holder) ?? []), chunk]);
    }
    const held = new Map<string, Set<string>>();
    for (const [holder, chunks] of asked) {
      held.set(holder, await exchange.heldBy(holder, chunks).catch(() => new Set<string>()));
    }
    for (const { chunk, holders } of surplus) {
      if (!holders.every((holder) => held.get(holder)?.has(chunk))) continue;
      await files.remove(chunk);
      this.counters.letGo++;
    }
  }

  async #letOrphansGo(orphans: string[]): Promise<void> {
    const { clock, catalogue, files } = this.#options;
    const nowMs = clock.monotonicMs();
    const there = new Set(orphans);
    for (const chunk of this.#orphans.keys()) if (!there.has(chunk)) this.#orphans.delete(chunk);
    for (const chunk of orphans) if (!this.#orphans.has(chunk)) this.#orphans.set(chunk, nowMs);
    const old = orphans.filter((chunk) => nowMs - (this.#orphans.get(chunk) ?? nowMs) >= ORPHAN_MS);
    if (old.length === 0) return;
    // What this gateway knows may be old; then somebody may still want them.
    const wanted = new Set((await catalogue.list({ isFresh: true })).flatMap(({ release }) => release.chunks));
    for (const chunk of old) {
      // Somebody may have asked for it meanwhile.
      if (wanted.has(chunk) || !this.#orphans.has(chunk)) continue;
      await files.remove(chunk);
      this.#orphans.delete(chunk);
      this.counters.letGo++;
    }
  }
}

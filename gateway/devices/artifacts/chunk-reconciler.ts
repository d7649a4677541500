import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, HOUR_MS, repeat, type Timer } from '../../../core/base/time/index.ts';
import type { Catalogue } from './catalogue.ts';
import type { ChunkFiles } from './chunk-files.ts';
import type { ChunkExchange } from './exchange.ts';
import { planChunks } from './placement.ts';

export interface ChunkReconcilerOptions {
  own: string;
  copies: number;
  /** The live gateways, including this one. */
  gateways: () => readonly string[];
  catalogue: Pick<Catalogue, 'list'>;
  files: ChunkFiles;
  exchange: Pick<ChunkExchange, 'heldBy'>;
  /** Fetches from any peer; undefined if none has the chunk. */
  fetch: (chunk: string) => Promise<Buffer | undefined>;
  clock: Clock;
  log: Logger;
  /** Interval between passes (default 10,000). A gateway that restarts within it causes no re-replication. */
  pollMs?: number;
}

const POLL_MS = 10_000;
/** Grace period for unreferenced chunks, which allows for a slow or resumed upload. */
const ORPHAN_MS = HOUR_MS;

/** Fetches the chunks assigned to this gateway, and eventually deletes all others. */
export class ChunkReconciler {
  readonly #options: ChunkReconcilerOptions;
  /** Unreferenced chunks, and when each was first seen. */
  readonly #orphans = new Map<string, number>();
  /** A fingerprint of the inputs of the last pass that had no work, used to skip planning, which hashes each chunk and gateway. */
  #settled: string | undefined;
  #timer: Timer | undefined;
  #looking: Promise<void> | undefined;
  #isStopped = false;
  readonly counters = { repaired: 0, repairsFailed: 0, letGo: 0 };
  /** Assigned chunks that could not be fetched. */
  missing = 0;

  constructor(options: ChunkReconcilerOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock, pollMs = POLL_MS } = this.#options;
    this.#timer ??= repeat(clock, pollMs, () => this.look());
  }

  /** Idempotent. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#looking;
  }

  /** Restarts the deletion grace period of unreferenced chunks that are still needed, for example by an upload. */
  noteAsked(chunks: readonly string[]): void {
    for (const chunk of chunks) this.#orphans.delete(chunk);
  }

  /** Runs a pass, or joins the one in progress. Never rejects. */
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
    const plan = planChunks({ own, gateways: present, copies, wanted, held });
    const isSettled = plan.missing.length + plan.surplus.length + plan.orphans.length === 0;
    this.#settled = isSettled ? seen : undefined;
    await this.#repair(plan.missing);
    await this.#deleteSurplus(plan.surplus);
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

  /** Deletes a surplus chunk only if all its assigned holders have it. */
  async #deleteSurplus(surplus: { chunk: string; holders: string[] }[]): Promise<void> {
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
    // Reads linearizably, since the local catalogue may be stale.
    const wanted = new Set((await catalogue.list({ isFresh: true })).flatMap(({ release }) => release.chunks));
    for (const chunk of old) {
      // Keeps a chunk that is referenced after all, or that was requested during the catalogue read.
      if (wanted.has(chunk) || !this.#orphans.has(chunk)) continue;
      await files.remove(chunk);
      this.#orphans.delete(chunk);
      this.counters.letGo++;
    }
  }
}

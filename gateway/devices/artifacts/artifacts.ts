import { dirname } from 'node:path';
import type { Registry } from 'prom-client';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { recordDamage } from '../../../core/base/files/index.ts';
import { chunkHash, type Manifest, type Release } from '../../../core/device/artifacts/index.ts';
import { metricsNamed } from '../../../core/net/http/index.ts';
import type { CopiesReport } from '../../../core/operations/updates.ts';
import { rendezvousOrder } from '../../../core/protocol/index.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';
import type { PeerId } from '../../cluster/transport/index.ts';
import { type Artifact, Catalogue, newestKey } from './catalogue.ts';
import { ChunkFiles } from './chunk-files.ts';
import { ChunkReconciler, type ChunkReconcilerOptions } from './chunk-reconciler.ts';
import type { ArtifactsConfig } from './config.ts';
import { ChunkExchange, type ExchangeOptions } from './exchange.ts';

export interface ArtifactsOptions
  extends Pick<ExchangeOptions, 'transport' | 'clock' | 'random' | 'log'>,
    Pick<ChunkReconcilerOptions, 'gateways' | 'pollMs'> {
  site: string;
  /** This gateway's name. */
  own: string;
  config: ArtifactsConfig;
  directory: string;
  /** Disk space to leave free. */
  keepBytes?: number;
  group: Pick<Coordinator, 'range' | 'transaction'>;
}

/** A site's artifacts at one gateway: the replicated catalogue, and this gateway's share of the chunks. */
export class Artifacts {
  readonly #options: ArtifactsOptions;
  readonly #files: ChunkFiles;
  readonly #catalogue: Catalogue;
  readonly #exchange: ChunkExchange;
  readonly #reconciler: ChunkReconciler;
  /** Concurrent requests for a chunk share one fetch. */
  readonly #fetching = new Map<string, Promise<Buffer | undefined>>();
  #scrubbing: Promise<void> | undefined;
  #isStopped = false;

  static async open(options: ArtifactsOptions): Promise<Artifacts> {
    const { directory, config, gateways, keepBytes } = options;
    const onDamaged = async (): Promise<void> => {
      if (config.copies > 1 && gateways().length > 1) return;
      const lost = 'Part of an OTA release is lost. Find it with `lattice artifact verify`, and publish it again.';
      await recordDamage(dirname(directory), { code: 'DATA_DAMAGED', file: directory, lost });
    };
    return new Artifacts(
      options,
      await ChunkFiles.open({ directory, bytesMax: config.bytesMax, keepBytes, onDamaged }),
    );
  }

  private constructor(options: ArtifactsOptions, files: ChunkFiles) {
    this.#options = options;
    this.#files = files;
    this.#catalogue = new Catalogue(options);
    this.#exchange = new ChunkExchange({ ...options, files, onAsked: (chunks) => this.#reconciler.noteAsked(chunks) });
    this.#reconciler = new ChunkReconciler({
      ...options,
      copies: options.config.copies,
      catalogue: this.#catalogue,
      files,
      exchange: this.#exchange,
      fetch: (chunk) => this.#fetch(chunk),
    });
  }

  start(): void {
    this.#reconciler.start();
    this.#scrubbing = this.#scrub();
  }

  /** Reads each chunk once, so that damage is found before a device needs the chunk. */
  async #scrub(): Promise<void> {
    // Ignores errors: read() handles damage itself, and other errors surface when the chunk is needed.
    for (const chunk of this.#files.names()) if (!this.#isStopped) await this.#files.read(chunk).catch(() => {});
  }

  /** Idempotent. Call it before consensus stops. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#exchange.stop();
    await this.#scrubbing;
    await this.#reconciler.stop();
  }

  list(options?: { isFresh?: boolean }): Promise<Artifact[]> {
    return this.#catalogue.list(options);
  }

  /** Without `version`, the newest. */
  get(name: string, version?: number): Promise<Artifact | undefined> {
    return this.#catalogue.get(name, version);
  }

  /** Returns those of the chunks that have too few replicas, which an upload must therefore send. */
  async lacking(chunks: readonly string[]): Promise<string[]> {
    this.#reconciler.noteAsked(chunks);
    const { gateways, config, own } = this.#options;
    const names = gateways();
    const copies = new Map<string, number>(chunks.map((chunk) => [chunk, this.#files.has(chunk) ? 1 : 0]));
    for (const gateway of names) {
      if (gateway === own) continue;
      const held = await this.#exchange.heldBy(gateway, chunks).catch(() => new Set<string>());
      for (const chunk of held) copies.set(chunk, (copies.get(chunk) ?? 0) + 1);
    }
    const enough = Math.min(config.copies, names.length);
    return chunks.filter((chunk) => (copies.get(chunk) ?? 0) < enough);
  }

  /**
   * Stores a chunk at its assigned gateways, or the next in hash order, and resolves with the number of durable copies. If there
   * are none, rejects with ARTIFACT_INVALID, ARTIFACT_STORE_FULL or a disk error.
   */
  async put(chunk: string, bytes: Uint8Array): Promise<{ copies: number }> {
    const { own, gateways, config } = this.#options;
    if (chunkHash(bytes) !== chunk)
      throw new LatticeError('ARTIFACT_INVALID', `The data does not match the chunk hash ${chunk}.`);
    let copies = 0;
    let fault: unknown = new LatticeError('ARTIFACT_STORE_FULL', 'No gateway accepted the chunk.');
    for (const gateway of rendezvousOrder(chunk, gateways())) {
      if (copies === config.copies) break;
      try {
        if (gateway === own) await this.#files.write(chunk, bytes);
        else await this.#exchange.give(gateway, chunk, bytes);
        copies++;
      } catch (error) {
        fault = error;
      }
    }
    if (copies === 0) throw fault;
    return { copies };
  }

  /** Reads locally or from a peer; undefined if no reachable gateway has the chunk. */
  async read(chunk: string): Promise<Buffer | undefined> {
    return (await this.#files.read(chunk)) ?? this.#fetch(chunk);
  }

  /** Rejects as `Catalogue.publish` does, and with ARTIFACT_INVALID if no gateway has one of the chunks. */
  async publish(release: Release): Promise<void> {
    const lacking = await this.lacking(release.chunks);
    for (const chunk of lacking) {
      if (this.#files.has(chunk) || (await this.#holders(chunk)).length > 0) continue;
      throw new LatticeError('ARTIFACT_INVALID', `No gateway has the chunk ${chunk}.`);
    }
    await this.#catalogue.publish(release, this.#options.clock.wallMs());
  }

  /** The highest version ever published, even if it was removed; 0 if there is none. */
  async newestVersion(name: string): Promise<number> {
    const { group, site } = this.#options;
    return Number((await group.range({ key: newestKey(site, name) })).keyValues[0]?.value ?? 0);
  }

  /** False if the artifact does not exist. Chunks that no other artifact uses are deleted after an hour. */
  remove({ name, version }: Pick<Manifest, 'name' | 'version'>): Promise<boolean> {
    return this.#catalogue.remove(name, version);
  }

  /** Makes every gateway verify its chunks of the artifact. Damaged chunks are replicated again. */
  async check({ release }: Artifact): Promise<CopiesReport> {
    const { own, gateways } = this.#options;
    const chunks = [...new Set(release.chunks)];
    const copies = new Map(chunks.map((chunk) => [chunk, 0]));
    const told: CopiesReport['gateways'] = [];
    for (const gateway of [...gateways()].sort()) {
      const whole = gateway === own ? this.#readAll(chunks) : this.#exchange.heldBy(gateway, chunks, { isRead: true });
      const held = await whole.catch(() => undefined);
      told.push({ gateway, whole: held?.size ?? -1 });
      for (const chunk of held ?? []) copies.set(chunk, (copies.get(chunk) ?? 0) + 1);
    }
    return { chunks: chunks.length, copiesMin: Math.min(...copies.values()), gateways: told };
  }

  fillMetrics(registry: Registry): void {
    fillArtifactMetrics(registry, this.#files, this.#reconciler);
  }

  async #readAll(chunks: readonly string[]): Promise<Set<string>> {
    const whole = new Set<string>();
    for (const chunk of chunks) if ((await this.#files.read(chunk)) !== undefined) whole.add(chunk);
    return whole;
  }

  #fetch(chunk: string): Promise<Buffer | undefined> {
    return this.#fetching.getOrInsertComputed(chunk, () =>
      this.#fetchAnew(chunk).finally(() => this.#fetching.delete(chunk)),
    );
  }

  async #fetchAnew(chunk: string): Promise<Buffer | undefined> {
    for (const peer of this.#inOrder(chunk)) {
      const bytes = await this.#exchange.fetch(peer, chunk).catch(() => undefined);
      if (bytes !== undefined) return bytes;
    }
    return undefined;
  }

  async #holders(chunk: string): Promise<PeerId[]> {
    const asked = this.#inOrder(chunk).map(async (peer) => {
      const held = await this.#exchange.heldBy(peer, [chunk]).catch(() => new Set<string>());
      return held.has(chunk) ? [peer] : [];
    });
    return (await Promise.all(asked)).flat();
  }

  /** The peers to ask for a chunk: its likeliest holders first, and other sites' gateways last. */
  #inOrder(chunk: string): PeerId[] {
    const peers = rendezvousOrder(chunk, this.#exchange.peersUp());
    return [...peers.filter((peer) => !peer.includes('/')), ...peers.filter((peer) => peer.includes('/'))];
  }
}

export function fillArtifactMetrics(
  registry: Registry,
  files: Pick<ChunkFiles, 'bytes' | 'count' | 'counters'>,
  reconciler: Pick<ChunkReconciler, 'missing' | 'counters'>,
): void {
  const { gauge, counter } = metricsNamed(registry, 'lattice_gateway_artifact');
  gauge('chunks', 'Artifact chunks on disk', files.count);
  gauge('bytes', 'Size of the artifact chunks on disk', files.bytes);
  gauge('chunks_missing', 'Assigned chunks that could not be fetched', reconciler.missing);
  counter('chunk_events', 'Artifact chunk events', { ...files.counters, ...reconciler.counters }, 'event');
}

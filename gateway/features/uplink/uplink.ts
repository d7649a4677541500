import { outputOf } from '../../../core/clients/store-client/index.ts';
import { HubClient } from '../../../core/hub/client.ts';
import { SECTION } from '../../../core/hub/sections.ts';
import type { Credential } from '../../../core/hub/token.ts';
import type { UplinkStatus } from '../../../core/operations/hub.ts';
import { historyDocOf, PLAN } from './history/doc.ts';
import type { HistorySource } from './history/source.ts';
import { historySources } from './history/source.ts';
import { Claimant } from './identity/claimant.ts';
import { firstIdentityOf, placeOf } from './identity/place.ts';
import type { ReadingsSource } from './readings/source.ts';
import { readingsSources } from './readings/source.ts';
import { recordsSource } from './records/source.ts';
import { SendLoop } from './send-loop.ts';
import type { Source, SourceContext, SourceFactory, UplinkServices } from './source.ts';
import { StateSource } from './state/source.ts';

/**
 * The producers of data for the hub, in the order in which they start. Within a request, the one with the lowest `kind` number goes first.
 */
const SOURCES: readonly SourceFactory[] = [
  (site, context) => new StateSource(site, context),
  readingsSources,
  historySources,
  recordsSource,
];

/** One node's link to its site's hub. */
export class Uplink implements SourceContext {
  readonly id: string;
  readonly name: string;
  readonly connectedMs: number;
  readonly #site: UplinkServices;
  readonly #urls: string[];
  readonly #factories: readonly SourceFactory[];
  readonly #sources: Source[] = [];
  readonly #loop: SendLoop;
  readonly #claimant: Claimant;

  constructor(site: UplinkServices, saved: Credential & { connectedMs: number }, factories = SOURCES) {
    const { config, clock, log, deps } = site;
    this.id = saved.id;
    this.name = saved.name;
    this.connectedMs = saved.connectedMs;
    this.#site = site;
    this.#urls = saved.urls;
    this.#factories = factories;
    const client = new HubClient(saved, { node: config.id, clock });
    const doc = historyDocOf(site);
    this.#claimant = new Claimant({
      client,
      doc,
      shared: site.state.shared,
      node: config.id,
      firstIdentity: () => firstIdentityOf(config.dataDir, saved.id, doc.read(PLAN)),
      place: () => placeOf(config.dataDir, saved.id),
      hasExternalStore: !outputOf(config.store).isEmbedded,
      intervalMs: config.uplink.intervalMs,
      onAdmitted: (isHubBehind) => this.history?.onAdmitted(isHubBehind),
    });
    this.#loop = new SendLoop({
      ...config.uplink,
      client: this.#claimant,
      clock,
      log,
      random: deps.random.fork('uplink'),
    });
  }

  get branch(): SourceContext['branch'] {
    return this.#claimant.branch;
  }

  /** Undefined if the site's store is write-only. */
  get history(): HistorySource | undefined {
    return this.source(SECTION.digests);
  }

  get parts(): (Source | SendLoop)[] {
    return [...this.#sources, this.#loop];
  }

  async start(): Promise<void> {
    for (const create of this.#factories) this.#sources.push(...[await create(this.#site, this)].flat());
    this.#loop.start(this.#sources.toSorted((one, other) => one.kind - other.kind));
  }

  readonly wake = (): void => this.#loop.wake();

  readonly source = <S extends Source>(kind: number): S | undefined =>
    this.#sources.find((source) => source.kind === kind) as S | undefined;

  describe(): UplinkStatus {
    const readings = this.source<ReadingsSource>(SECTION.live)?.counts();
    return { readings, name: this.name, urls: this.#urls, connectedMs: this.connectedMs, ...this.#loop.describe() };
  }
}

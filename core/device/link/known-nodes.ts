import { createHash, type X509Certificate } from 'node:crypto';
import { z } from 'zod';
import { tryParseJson } from '../../base/bytes/index.ts';
import { serial } from '../../base/structures/index.ts';
import { hostOf, isLoopback, isTlsUrl, tlsUrl } from '../../net/index.ts';
import { type BrokerList, brokerListSchema, brokerUrlSchema } from '../../protocol/index.ts';
import { type DeviceTls, siteCasIn } from '../tls/index.ts';

/** `list` came from the broker at `url`. `config` is a hash of the site, the brokers and the CA that were configured then. */
const savedSchema = z.object({
  config: z.string(),
  url: brokerUrlSchema,
  list: brokerListSchema,
  absent: brokerListSchema,
});

/** How many brokers are remembered after they have left the list. Each can delay a round of attempts by a connect timeout. */
const ABSENT_MAX = 2;

export interface KnownNodesOptions {
  site: string;
  brokers: readonly string[];
  tls: DeviceTls | undefined;
  isDiscoveryOn: () => boolean;
  /** Resolves with unverified mqtts:// URLs. */
  search: (cas: X509Certificate[], signal: AbortSignal) => Promise<string[]>;
  /** The text last given to `save`. It is ignored if it is damaged or belongs to another configuration. */
  saved: string;
  /** Must be atomic. After a failure, the next broker list is saved even if it is unchanged. */
  save: (text: string) => Promise<void>;
}

/** Where a device's site is, beyond the configured brokers: the last broker list, which outlasts a restart, and a search of the LAN. */
export class KnownNodes {
  last: { url: string; list: BrokerList } | undefined;
  /** For the brokers that `search` finds: it trusts only the site's CA, even if the device has others. */
  readonly siteTls: DeviceTls;
  readonly #options: KnownNodesOptions;
  readonly #config: string;
  /** Empty unless the device reaches its site over a network, and only by TLS with the site's CA pinned. */
  readonly #cas: X509Certificate[];
  readonly #saving = serial();
  #saved: string;
  /** The brokers that have left the list. One may be down, or stolen, so only a search tries them. */
  #absent: BrokerList = [];

  constructor(options: KnownNodesOptions) {
    const { site, brokers, tls, saved } = options;
    this.#options = options;
    this.#config = createHash('sha256').update(`${site} ${brokers} ${tls?.ca}`).digest('base64url');
    this.#cas = brokers.every(isTlsUrl) && !brokers.map(hostOf).every(isLoopback) ? siteCasIn(tls?.ca ?? '') : [];
    this.siteTls = { ...tls, ca: this.#cas.join('') };
    this.#saved = saved;
    const last = tryParseJson(saved, savedSchema);
    if (last?.config === this.#config) [this.last, this.#absent] = [last, last.absent];
  }

  /** The host of the last broker, unless it is a configured one. The site's other services may have moved there too. */
  get learnedHost(): string | undefined {
    const host = this.last && hostOf(this.last.url);
    return this.#options.brokers.some((url) => hostOf(url) === host) ? undefined : host;
  }

  /** Saves the list of the broker at `url`. */
  learn(url: string, listed: BrokerList): void {
    // Omit whatever changes with the load, to spare an SD card.
    const list = listed.map((entry) => ({ ...entry, weight: 1, isDraining: false, atMs: 0 }));
    list.sort((a, b) => (a.id < b.id ? 1 : -1));
    const known = [...(this.last?.list ?? []), ...this.#absent];
    this.#absent = known.filter(({ id }) => !list.some((entry) => entry.id === id)).slice(0, ABSENT_MAX);
    this.last = { url, list };
    // Without TLS, the next owner of a saved address would get the login, and could acknowledge the readings.
    if (!this.#options.brokers.every(isTlsUrl)) return;
    const text = JSON.stringify({ config: this.#config, url, list, absent: this.#absent });
    this.#saving(async () => {
      if (text === this.#saved || list !== this.last?.list) return;
      await this.#options.save(text);
      this.#saved = text;
    }).catch(() => {});
  }

  async search(signal: AbortSignal): Promise<string[]> {
    if (this.#cas.length === 0 || !this.#options.isDiscoveryOn()) return [];
    const absent = this.#absent.flatMap(({ urls }) => urls.find((url) => url.startsWith('mqtt')) ?? []);
    return [...(await this.#options.search(this.#cas, signal)), ...absent.map(tlsUrl)];
  }

  async stop(): Promise<void> {
    await this.#saving.idle();
  }
}

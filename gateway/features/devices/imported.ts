import { waitAtMost } from '../../../core/base/time/index.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { isProbe } from '../../../core/protocol/index.ts';
import { openSource } from '../../history/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { type ImportedDevice, importedDevices } from './imported-query.ts';

/** A list of devices waits no longer than this for each response of the store. */
const STORE_WAIT_MS = 3_000;
/** A result is reused for at least `leastMs`, and for `factor` times as long as it took, which limits its share of the CPU. */
const KEPT = { leastMs: 10_000, factor: 20 };

/** The devices that have stored history but have never sent a reading. Only the store knows them. */
export class ImportedDevices {
  readonly #site: Needs<'devices' | 'state'>;
  #last: ImportedDevice[] | undefined;
  #dueMs = Number.NEGATIVE_INFINITY;
  #refresh: Promise<unknown> | undefined;

  constructor(site: Needs<'devices' | 'state'>) {
    this.#site = site;
  }

  /** Asks the store, about all devices or only `names`. Undefined if the embedded store does not respond. */
  async current(names?: readonly string[]): Promise<ImportedDevice[] | undefined> {
    const { config, clock, devices, state } = this.#site;
    const isWanted = (name: string): boolean =>
      !isProbe(name) &&
      !state.devices.hasReported(`${config.site}/${name}`) &&
      devices.live(name)?.lastSeenMs === undefined;
    if (names?.some(isWanted) === false) return [];
    let readers: { close(): void }[] = [];
    try {
      const source = openSource({ ...config, clock });
      readers = source.readers;
      const query = async (statement: string) => {
        const response = source.query(statement);
        const late = waitAtMost(clock, STORE_WAIT_MS, response).then(() => Promise.reject(new Error('timed out')));
        return Promise.race([response, late]);
      };
      return await importedDevices(query, config.site, isWanted, names);
    } catch {
      // An external store may be one that Lattice can only write to.
      return outputOf(config.store).isEmbedded ? undefined : [];
    } finally {
      for (const reader of readers) reader.close();
    }
  }

  /** The last result, for a client that polls. Only the first call waits for the store. */
  async cached(): Promise<ImportedDevice[] | undefined> {
    const { clock } = this.#site;
    const startMs = clock.monotonicMs();
    if (startMs >= this.#dueMs) {
      this.#dueMs = Number.POSITIVE_INFINITY;
      this.#refresh = this.current().then((found) => {
        const nowMs = clock.monotonicMs();
        this.#last = found ?? this.#last ?? [];
        this.#dueMs = nowMs + Math.max(KEPT.leastMs, found ? KEPT.factor * (nowMs - startMs) : 0);
      });
    }
    if (this.#last === undefined) await this.#refresh;
    return this.#last;
  }

  /** Call when stored history was renamed or deleted. */
  forget(): void {
    [this.#last, this.#dueMs] = [undefined, Number.NEGATIVE_INFINITY];
  }
}

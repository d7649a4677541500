import type { StoreConfig, StoreDeps } from '../../core/clients/store-client/index.ts';
import { ALL_TIME, matchesPattern } from '../../core/history/index.ts';
import { createStore, type TimeSeriesStore } from '../outputs/index.ts';
import type { Edit } from './log.ts';
import type { Work } from './move-history.ts';
import { ofDevice, unkeptRanges } from './queries.ts';

/** Like EditedStore, for a copy that has no InfluxQL and applies edits through its own `editor`. */
export class EditedCopy {
  readonly config: StoreConfig;
  readonly client: TimeSeriesStore;
  /** The site's main store. Only it records which readings arrived after a deletion and must be kept; the copy holds just readings. */
  readonly #primary: TimeSeriesStore;

  constructor(config: StoreConfig, deps: StoreDeps, primary: StoreConfig) {
    this.#primary = createStore(primary, deps);
    this.config = config;
    this.client = createStore({ ...config, timeoutMs: Math.max(config.timeoutMs, 60_000) }, deps);
  }

  probe(signal: AbortSignal): Promise<boolean> {
    return this.client.ping(signal).then(() => false);
  }

  /** A copy whose account may only insert keeps its history, as the edit's preview says. */
  async apply(edit: Edit, { limitMsOf, signal, ...work }: Work): Promise<void> {
    const editor = await this.client.editor?.(signal);
    if (editor === undefined) return;
    const spanOf = (device: string, fromMs: number, toMs: number) => {
      return { ...work, device, fromMs, toMs: Math.min(toMs, limitMsOf(device)) };
    };
    if (edit.kind !== 'delete')
      return editor.move(spanOf(edit.from, edit.fromMs ?? ALL_TIME.fromMs, edit.untilMs ?? ALL_TIME.toMs), edit.to);
    for (const device of await editor.devices())
      if (edit.devices.some((pattern) => matchesPattern(pattern, device)))
        for (const { fromMs, toMs } of await unkeptRanges(this.#primary, ofDevice(work.site, device), edit))
          await editor.erase(spanOf(device, fromMs, toMs), edit);
  }

  async close(): Promise<void> {
    await Promise.all([this.client.close(), this.#primary.close()]);
  }
}

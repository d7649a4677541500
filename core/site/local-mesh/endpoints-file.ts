import { serial } from '../../base/structures/index.ts';
import { type Endpoints, saveEndpoints } from './endpoints.ts';

export interface EndpointsFileOptions {
  dataDir: string;
  /** Called when a queued write starts. */
  endpoints: () => Endpoints;
  onFailed: (error: unknown) => void;
}

/** Saves the endpoints one write at a time. A failed write is reported, not thrown. */
export class EndpointsFile {
  readonly #options: EndpointsFileOptions;
  readonly #queue = serial();

  constructor(options: EndpointsFileOptions) {
    this.#options = options;
  }

  /** Resolves once the file is current or onFailed was called. Never rejects. */
  save(): Promise<void> {
    return this.#queue(async () => {
      try {
        await saveEndpoints(this.#options.dataDir, this.#options.endpoints());
      } catch (error) {
        this.#options.onFailed(error);
      }
    });
  }
}

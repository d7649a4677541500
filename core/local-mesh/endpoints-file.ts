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
  #last: Promise<void> = Promise.resolve();

  constructor(options: EndpointsFileOptions) {
    this.#options = options;
  }

  /** Resolves once the file is current or onFailed was called. Never rejects. */
  save(): Promise<void> {
    this.#last = this.#last.then(async () => {
      try {
        await saveEndpoints(this.#options.dataDir, this.#options.endpoints());
      } catch (error) {
        this.#options.onFailed(error);
      }
    });
    return this.#last;
  }
}

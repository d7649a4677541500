type Listener = (fencingToken: number | undefined) => void;

export class Leadership {
  readonly #listeners = new Set<Listener>();
  #token: number | undefined;

  listen(listener: Listener): () => void {
    this.#listeners.add(listener);
    if (this.#token !== undefined) listener(this.#token);
    return () => this.#listeners.delete(listener);
  }

  set(token: number | undefined): void {
    if (token === this.#token) return;
    // Report the end of the old term first, so that work started under it stops.
    if (token !== undefined && this.#token !== undefined) this.#notify(undefined);
    this.#notify(token);
  }

  #notify(token: number | undefined): void {
    this.#token = token;
    for (const listener of this.#listeners) listener(token);
  }
}

/** What to do about each setting that a release accepted, by its path in a part's configuration. Users own these files, so none is rewritten. */
export const REMOVED_SETTINGS: ReadonlyMap<string, string> = new Map([
  ['standBy', 'This setting had no effect, and was removed in 0.8.0. Delete it.'],
]);

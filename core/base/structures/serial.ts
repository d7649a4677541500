/** Runs its tasks one at a time, in order. A failure rejects only that task's promise. */
export interface Serial {
  <T>(task: () => Promise<T> | T): Promise<T>;
  /** Resolves when the tasks queued so far have ended. Never rejects. */
  idle(): Promise<void>;
}

const ignore = (): void => {};

export function serial(): Serial {
  let last = Promise.resolve();
  const enqueue = <T>(task: () => Promise<T> | T): Promise<T> => {
    const result = last.then(task);
    last = result.then(ignore, ignore);
    return result;
  };
  return Object.assign(enqueue, { idle: () => last });
}

/** Kills a server if this process exits first. Returns a function that cancels this. */
export function endWithParent(pid: number): () => void {
  const kill = (): void => {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // It has already exited.
    }
  };
  // Run before the listeners that remove the server's folders.
  process.prependListener('exit', kill);
  return () => process.removeListener('exit', kill);
}

import { readdirSync, readFileSync } from 'node:fs';
import { eventually } from './eventually.ts';

/**
 * Sends SIGSTOP and resolves once the process has stopped. `kill` returns earlier: the other threads keep running, and can
 * answer a request, until the thread that received the signal is scheduled. Only Linux shows each thread's state.
 */
export async function freeze(pid: number): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  if (process.platform !== 'linux') return;
  await eventually(() => {
    const running = readdirSync(`/proc/${pid}/task`).filter(
      (thread) => !/^State:\s+[TZ]/m.test(readFileSync(`/proc/${pid}/task/${thread}/status`, 'utf8')),
    );
    if (running.length > 0) throw new Error(`${running.length} threads of process ${pid} have not stopped`);
  });
}

import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { clearScreen } from '../../../core/base/command/terminal.ts';
import { EXIT } from '../../../core/base/errors/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { meshStatus, statusText } from '../../offline/status/status.ts';

export interface TopOptions {
  data: string;
  intervalS: number;
  iterations?: number | undefined;
  json: boolean;
}

export async function top(options: TopOptions): Promise<number> {
  const endpoints = loadEndpoints(resolve(options.data));
  const ended = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) io().once(signal, () => ended.abort());
  io().stdout.on('error', () => ended.abort());
  let last: { atMs: number; stored: number } | undefined;
  for (let n = 0; n < (options.iterations ?? Number.POSITIVE_INFINITY) && !ended.signal.aborted; n++) {
    if (n > 0) await delay(systemClock, options.intervalS * 1000, ended.signal);
    if (ended.signal.aborted) break;
    const mesh = await meshStatus(endpoints, systemClock);
    const now = { atMs: systemClock.monotonicMs(), stored: (mesh.delivery?.counts ?? mesh.account).stored };
    const storedPerS = last === undefined ? undefined : ((now.stored - last.stored) * 1000) / (now.atMs - last.atMs);
    last = now;
    if (options.json) {
      io().stdout.write(`${JSON.stringify({ ...mesh, storedPerS: storedPerS ?? null })}\n`);
    } else {
      const rate = storedPerS === undefined ? '' : `\nRate     ${storedPerS.toFixed(1)} readings/s stored`;
      clearScreen(io().stdout);
      io().stdout.write(`${statusText(mesh)}${rate}\n`);
    }
  }
  return EXIT.ok;
}

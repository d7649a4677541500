import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { clearScreen } from '../../../core/base/command/terminal.ts';
import { EXIT } from '../../../core/base/errors/index.ts';
import { type Clock, delay, systemClock } from '../../../core/base/time/index.ts';
import { clockFaults, clockRows, masterOf } from '../../../core/protocol/index.ts';
import { type Endpoints, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { type ClockSample, contradictions, meshNow, sampleClocks } from '../../clients/mesh-clocks.ts';
import { timeText } from '../../views/time-table.ts';

export interface TimeOptions {
  data: string;
  watch: boolean;
  intervalS: number;
  iterations?: number | undefined;
  json: boolean;
}

/**
 * The exit code reflects the last refresh: 1 if a clock is unreliable, 3 if no gateway responds. Throws UNREACHABLE if no mesh
 * has run in the folder.
 */
export async function time(options: TimeOptions): Promise<number> {
  const endpoints = loadEndpoints(resolve(options.data));
  if (!options.watch) return show(endpoints, systemClock, options.json);
  const ended = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) io().once(signal, () => ended.abort());
  io().stdout.on('error', () => ended.abort());
  let code: number = EXIT.ok;
  for (let n = 0; n < (options.iterations ?? Number.POSITIVE_INFINITY) && !ended.signal.aborted; n++) {
    if (n > 0) await delay(systemClock, options.intervalS * 1000, ended.signal);
    if (ended.signal.aborted) break;
    code = await show(endpoints, systemClock, options.json, true);
  }
  return code;
}

async function show(endpoints: Endpoints, clock: Clock, isJson: boolean, isWatching = false): Promise<number> {
  const asked = await sampleClocks(endpoints, clock);
  const now = meshNow(asked, clock.monotonicMs());
  const faults = timeFaults(asked);
  if (isJson) {
    const master = masterOf(asked);
    const told = {
      ok: faults.length === 0,
      now: now ?? null,
      master: master?.id ?? null,
      reference: master?.time.reference ?? null,
      clocks: clockRows(asked),
      gateways: asked,
      faults,
    };
    io().stdout.write(`${JSON.stringify(told)}\n`);
  } else {
    if (isWatching) clearScreen(io().stdout);
    io().stdout.write(`${[timeText(asked, now), ...faults.map((fault) => `${fault}.`)].join('\n')}\n`);
  }
  if (asked.every(({ failure }) => failure !== undefined)) return EXIT.unreachable;
  return faults.length === 0 ? EXIT.ok : EXIT.failed;
}

/** The reasons why mesh time is unreliable, each without a final period. */
function timeFaults(asked: readonly ClockSample[]): string[] {
  return [
    ...asked.flatMap(({ id, failure }) => (failure === undefined ? [] : [`${id} is unreachable`])),
    ...clockFaults(asked).map(({ text }) => text),
    ...contradictions(asked).map(([one, other]) => `${one} and ${other} report inconsistent times`),
  ];
}

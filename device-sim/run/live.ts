import { setFlagsFromString } from 'node:v8';
import { io } from '../../core/base/command/io.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { hostService } from '../../core/base/process/index.ts';
import { readDeviceTls } from '../../core/device/tls/index.ts';
import { createFleet, type Fleet, type FleetDeps } from '../fleet.ts';
import { createSharedFleet } from '../processes/shared-fleet.ts';
import type { Scenario } from '../scenario.ts';
import { exceededBudgets, type Summary, summaryText } from '../summary/index.ts';
import { serveMetrics } from './metrics-server.ts';
import type { RunSimOptions } from './options.ts';
import { NOTHING_SENT, Problems } from './problems.ts';
import { showProgress } from './progress.ts';
import { openTruthFile } from './truth-file.ts';

/** Drain timeout after a normal end; long enough for a broker to restart. */
const FINISHED_END_MS = 10_000;
/** Drain timeout after a stop signal; the process must exit within four seconds of the signal. */
const SIGNALLED_END_MS = 2_000;
const EXIT_UNREACHABLE = 3;
const SIGNALS = ['SIGINT', 'SIGTERM'];

export async function runLive(scenario: Scenario, options: RunSimOptions): Promise<number> {
  // Stops V8's nursery from growing, which costs 60 MB with 1,000 devices (measured). A history makes too much garbage for that.
  if (options.historyMs === undefined) setFlagsFromString('--semi-space-growth-factor=1');
  // Limits garbage to a quarter of the heap: 10,000 devices stay below 500 MB (measured).
  setFlagsFromString('--heap-growing-percent=25');
  const tls = readDeviceTls(options);
  const problems = new Problems();
  const truth = openTruthFile(options.truth);
  const deps: FleetDeps = {
    ...tls,
    ca: tls.ca ?? options.ca,
    isChecked: options.check,
    onProblem: (_device, error) => problems.note(error),
    onTruth: (line) => truth.write(line),
    onImitation: options.onImitation,
    history: historyOf(options),
  };
  const { processes = 1 } = options;
  const fleet = await (processes > 1 ? createSharedFleet(scenario, processes, deps) : createFleet(scenario, deps));
  try {
    const metrics = options.metricsPort === undefined ? undefined : await serveMetrics(fleet, options.metricsPort);
    const progress = showProgress(fleet, problems);
    const code = await host(fleet, scenario, problems).finally(() => {
      progress.cancel();
      metrics?.close();
    });
    if (problems.failure !== undefined) throw problems.failure;
    if (problems.refusal !== undefined && !fleet.wasEverUp) throw problems.refusal;
    tell(fleet.summary(), scenario, options);
    if (code === 1 && fleet.summary().sent === 0) io().stderr.write(NOTHING_SENT);
    return code;
  } finally {
    // Stops the fleet only after printing the summary, since disconnecting thousands of devices can outlast the stop deadline.
    await fleet.stop();
    truth.close();
  }
}

function historyOf({ historyMs, writeHistory, processes = 1 }: RunSimOptions): FleetDeps['history'] {
  if (historyMs === undefined) return undefined;
  if (writeHistory === undefined || processes > 1)
    throw new LatticeError(
      'USAGE',
      "--history needs the data folder's own site, whose store it writes to, and one process.",
    );
  return {
    durationMs: historyMs,
    write: (batches, readings) => untilSignal(batches, (each) => writeHistory(each, readings)),
  };
}

/** Turns a stop signal into an error, so that the caller can still clean up. */
async function untilSignal<T>(
  batches: AsyncIterable<T>,
  write: (batches: AsyncIterable<T>) => Promise<void>,
): Promise<void> {
  const stopping = new AbortController();
  const stop = (): void => stopping.abort(new LatticeError('INTERRUPTED', 'Stopped before the history was complete.'));
  async function* checked(): AsyncGenerator<T> {
    for await (const batch of batches) {
      stopping.signal.throwIfAborted();
      yield batch;
    }
  }
  for (const signal of SIGNALS) process.once(signal, stop);
  try {
    await write(checked());
    stopping.signal.throwIfAborted();
  } finally {
    for (const signal of SIGNALS) process.off(signal, stop);
  }
}

/** Runs until the stop condition or a signal. Resolves with the exit code. */
function host(fleet: Fleet, scenario: Scenario, problems: Problems): Promise<number> {
  return hostService(async () => {
    fleet.start();
    return {
      detail: { devices: fleet.devices.length },
      ended: Promise.race([
        fleet.finished.then(() => fleet.end(FINISHED_END_MS)),
        problems.refused(() => !fleet.wasEverUp),
      ]),
      stop: () => fleet.end(SIGNALLED_END_MS),
      exitCode: () => exitCodeOf(fleet, scenario),
    };
  });
}

function tell(summary: Summary, { budgets }: Scenario, { check, json }: RunSimOptions): void {
  const exceeded = exceededBudgets(budgets, summary);
  if (check && summary.received === undefined) {
    io().stderr.write('Delivery was not checked: could not subscribe to the readings on any broker.\n');
  }
  const text = json
    ? `${JSON.stringify({ ...summary, exceeded })}\n`
    : summaryText(summary) + exceeded.map((budget) => `exceeded      ${budget}\n`).join('');
  io().stdout.write(text);
}

function exitCodeOf(fleet: Fleet, { budgets }: Scenario): number {
  if (!fleet.wasEverUp) return EXIT_UNREACHABLE;
  const summary = fleet.summary();
  if (summary.sent === 0) return 1;
  // No loss is allowed unless the scenario sets a budget.
  return exceededBudgets({ lossMax: 0, ...budgets }, summary).length > 0 ? 1 : 0;
}

import { tmpdir } from 'node:os';
import { io } from '../../../core/base/command/io.ts';
import { count, table } from '../../../core/base/command/output.ts';
import { EXIT } from '../../../core/base/errors/index.ts';
import { statusText } from '../../offline/status/status.ts';
import { freePorts } from '../up/free-ports.ts';
import { EXIT_INTERRUPTED, runDrill } from './drill.ts';
import { type ModelOptions, runModel } from './model/run.ts';
import { type PlanOptions, planFaults } from './plan.ts';
import type { ShowName } from './show/names.ts';
import { show } from './show/show.ts';

export interface ChaosOptions extends Omit<PlanOptions, 'seed'>, ModelOptions {
  model?: boolean;
  show?: ShowName;
  entry: string;
  seed?: string;
  tempDir?: string;
  portBase?: number;
  logs?: string;
  json: boolean;
}

/** Exit code 1 if a check fails. */
export async function chaos({
  seed = String(Date.now()),
  tempDir = tmpdir(),
  json,
  ...options
}: ChaosOptions): Promise<number> {
  if (options.show)
    return show(options.show, { ...options, tempDir, json, portBase: options.portBase ?? (await freePorts()) });
  const print = (text: string): void => void (json ? io().stderr : io().stdout).write(`${text}\n`);
  print(`Repeat these faults with --seed ${seed}`);
  if (options.model) {
    const run = await runModel(seed, { ...options, tempDir, onEvent: print });
    if (run === undefined) return EXIT_INTERRUPTED;
    const ok = run.failure === undefined;
    if (ok) print(`\nPassed: the site matched the model after every step, with ${count(run.readings)} readings.`);
    else print(`\nFAILED with --seed ${seed}: ${run.failure}`);
    if (json) io().stdout.write(`${JSON.stringify({ ok, seed, ...run })}\n`);
    return ok ? EXIT.ok : EXIT.failed;
  }
  const faults = planFaults({ ...options, seed });
  const result = await runDrill(faults, { ...options, tempDir, onEvent: print });
  if (result === undefined) return EXIT_INTERRUPTED;
  const { checks, status } = result;
  const ok = checks.every((check) => check.ok);
  if (!ok) print(`\n${statusText(status)}`);
  const rows = checks.map((check) => [check.name, count(check.value), check.goal, check.ok ? '' : 'FAILED']);
  print(`\n${table(['check', 'found', 'expected', ''], rows)}\n`);
  const scope = options.ack === 'replicated' ? 'no damaged file took' : 'a surviving disk held';
  print(ok ? `Passed: every acknowledged reading that ${scope} is stored once.` : 'FAILED: see the marked checks.');
  if (json) io().stdout.write(`${JSON.stringify({ ok, seed, faults, checks })}\n`);
  return ok ? EXIT.ok : EXIT.failed;
}

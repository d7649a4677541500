import { createHash } from 'node:crypto';
import { io, printPaced } from '../../core/base/command/io.ts';
import { dryRun } from '../dry-run.ts';
import { endS, type Scenario } from '../scenario.ts';
import type { RunSimOptions } from './options.ts';
import { NOTHING_SENT } from './problems.ts';
import { openTruthFile } from './truth-file.ts';

const SEED = 1;
const DURATION_S = 60;

/** Prints a scenario's readings, or their SHA-256. */
export async function runDry(scenario: Scenario, { hash, json, truth, historyMs }: RunSimOptions): Promise<number> {
  const isEndless = !Number.isFinite(endS(scenario)) && scenario.stop.afterReadings === undefined;
  const stop = isEndless ? { afterS: DURATION_S } : scenario.stop;
  const truthFile = openTruthFile(truth);
  const sha256 = createHash('sha256');
  let readings = 0;
  const run = dryRun(
    { ...scenario, seed: scenario.seed ?? SEED, stop },
    { historyMs, onTruth: (line) => truthFile.write(line) },
  );
  for await (const reading of run) {
    const line = `${JSON.stringify(reading)}\n`;
    readings++;
    if (hash) sha256.update(line);
    else await printPaced(line);
  }
  truthFile.close();
  if (hash) {
    const digest = sha256.digest('hex');
    io().stdout.write(json ? `${JSON.stringify({ sha256: digest, readings })}\n` : `${digest}  ${readings} readings\n`);
  }
  if (readings === 0) io().stderr.write(NOTHING_SENT);
  return readings === 0 ? 1 : 0;
}

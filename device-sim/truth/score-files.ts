import { readFileSync } from 'node:fs';
import { LatticeError, messageOf } from '../../core/errors/index.ts';
import { alertSchema, parseMeshTopic } from '../../core/protocol/index.ts';
import { type DeviceAlert, score, scoreText } from './score.ts';
import { type FaultTruth, truthSchema } from './truth.ts';

export interface ScoreOptions {
  /** How long after its end a fault may still be found. */
  toleranceS: number;
  json: boolean;
}

/**
 * Compares the truth of a run with the alerts that were raised, as `lattice sub --json` and `lattice detect` print them, and says how
 * good they were. Throws CONFIG_UNREADABLE and CONFIG_INVALID, which names the line.
 */
export function scoreFiles(truthFile: string, alertsFile: string, { toleranceS, json }: ScoreOptions): number {
  const truths = linesOf(truthFile, (line) => truthSchema.parse(line));
  const alerts = linesOf(alertsFile, alertOf).filter((alert) => alert !== undefined);
  const faults = truths.filter((truth): truth is FaultTruth => truth.type === 'fault');
  const result = score(faults, alerts, toleranceS * 1_000);
  process.stdout.write(json ? `${JSON.stringify(result)}\n` : scoreText(result));
  return 0;
}

/** Undefined for what is no alert: a subscriber to everything writes that down too. */
function alertOf(line: unknown): DeviceAlert | undefined {
  const { topic, payload } = line as { topic: unknown; payload: unknown };
  const source = parseMeshTopic(String(topic));
  if (source?.kind !== 'alert') return undefined;
  return { site: source.site, device: source.device, ...alertSchema.parse(JSON.parse(String(payload))) };
}

function linesOf<T>(file: string, parse: (line: unknown) => T): T[] {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (cause) {
    throw new LatticeError('CONFIG_UNREADABLE', `${file}: ${messageOf(cause)}.`, { cause });
  }
  return text.split('\n').flatMap((line, index) => {
    if (line.trim() === '') return [];
    try {
      return [parse(JSON.parse(line))];
    } catch (cause) {
      throw new LatticeError('CONFIG_INVALID', `${file}, line ${index + 1}: ${messageOf(cause)}`, { cause });
    }
  });
}

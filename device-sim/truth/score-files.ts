import { readFileSync } from 'node:fs';
import { z } from 'zod';
import { decodeText } from '../../core/base/bytes/index.ts';
import { io } from '../../core/base/command/io.ts';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { alertSchema, parseMeshTopic } from '../../core/protocol/index.ts';
import { type DeviceAlert, score, scoreText } from './score.ts';
import { type FaultTruth, truthSchema } from './truth.ts';

export interface ScoreOptions {
  /** How long after a fault ends an alert still counts. */
  toleranceS: number;
  json: boolean;
}

/**
 * Scores alerts, as printed by `lattice sub --json` or `lattice detect`, against a run's ground truth. Throws CONFIG_UNREADABLE,
 * or CONFIG_INVALID with the line number.
 */
export function scoreFiles(truthFile: string, alertsFile: string, { toleranceS, json }: ScoreOptions): number {
  const truths = linesOf(truthFile, (line) => truthSchema.parse(line));
  const alerts = linesOf(alertsFile, alertOf).filter((alert) => alert !== undefined);
  const faults = truths.filter((truth): truth is FaultTruth => truth.type === 'fault');
  const result = score(faults, alerts, toleranceS * 1_000);
  io().stdout.write(json ? `${JSON.stringify(result)}\n` : scoreText(result));
  return 0;
}

/** Undefined for other messages, which a wildcard subscriber also records. */
function alertOf(line: unknown): DeviceAlert | undefined {
  const { topic, payload } = line as { topic: unknown; payload: unknown };
  const source = parseMeshTopic(String(topic));
  if (source?.kind !== 'alert') return undefined;
  return { site: source.site, device: source.device, ...alertSchema.parse(JSON.parse(String(payload))) };
}

function linesOf<T>(file: string, parse: (line: unknown) => T): T[] {
  let text: string;
  try {
    text = decodeText(readFileSync(file));
  } catch (cause) {
    throw new LatticeError('CONFIG_UNREADABLE', `${file}: ${messageOf(cause)}.`, { cause });
  }
  return text.split('\n').flatMap((line, index) => {
    if (line.trim() === '') return [];
    try {
      return [parse(JSON.parse(line))];
    } catch (cause) {
      const [issue] = cause instanceof z.ZodError ? cause.issues : [];
      const reason = issue ? `${issue.path.join('.') || '(top)'}: ${issue.message}` : messageOf(cause);
      throw new LatticeError('CONFIG_INVALID', `${file}, line ${index + 1}: ${reason}`, { cause });
    }
  });
}

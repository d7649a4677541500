import { ask } from '../servers.ts';

/** A server's response to one statement: its result, or a parse error. */
export type Answer = Record<string, unknown>;

const STATEMENTS_PER_REQUEST = 100;

/**
 * Runs many statements in few requests. influxd skips the statements after a failing one, and gives the reason only if that is
 * the last, so a failing statement is repeated alone.
 */
export async function askAll(url: string, db: string, statements: readonly string[]): Promise<Answer[]> {
  const answers: Answer[] = [];
  let batchSize = STATEMENTS_PER_REQUEST;
  while (answers.length < statements.length) {
    const batch = statements.slice(answers.length, answers.length + batchSize);
    const { text } = await ask(url, { q: batch.join(';\n'), db, epoch: 'ns' });
    const { results, error } = JSON.parse(text) as { results?: Answer[]; error?: string };
    if (results === undefined) {
      // One statement has a parse error, so none was run.
      if (batch.length === 1) answers.push({ refusal: error });
      batchSize = Math.max(1, batch.length >> 1);
      continue;
    }
    const failed = batch.length === 1 ? -1 : results.findIndex((result) => result['error'] !== undefined);
    const good = failed < 0 ? results : results.slice(0, failed);
    answers.push(...good.map(({ statement_id: _, ...result }) => result));
    batchSize = failed < 0 ? STATEMENTS_PER_REQUEST : 1;
  }
  return answers;
}

const RELATIVE_ERROR_MAX = 1e-9;

/** Compares with a tolerance, since a sum depends on the order of addition. */
export function isAlike(a: unknown, b: unknown): boolean {
  if (typeof a === 'number' && typeof b === 'number') {
    return a === b || Math.abs(a - b) <= RELATIVE_ERROR_MAX * Math.max(Math.abs(a), Math.abs(b), 1);
  }
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((one, at) => isAlike(one, b[at]));
  }
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b;
  const keys = Object.keys(a);
  if (keys.length !== Object.keys(b).length) return false;
  return keys.every((key) => isAlike((a as Answer)[key], (b as Answer)[key]));
}

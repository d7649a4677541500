/* Finds the stored results that formulas computed from the values of a deletion, so that they are deleted too. */

import type { Span } from '../../core/base/time/index.ts';
import { quoteIdentifier } from '../../core/clients/store-client/index.ts';
import { ALL_TIME, hasCondition, matchesPattern, selectsField } from '../../core/history/index.ts';
import { textField } from '../../core/protocol/index.ts';
import { type FormulaState, inputsOf } from '../metrics/index.ts';
import type { Deletion } from './log.ts';
import { conditionOf } from './preview.ts';
import { ofDevice, type Reader, sourceOf } from './queries.ts';

type Planned = Omit<Deletion, 'id'>;
type Name = Record<'device' | 'metric', string>;

/** The time in which a formula read one input. */
export interface Use {
  input: Name;
  result: Name;
  span: Span;
}

/** Each stretch of results is an edit of its own, and so takes a place in the edit log and a pass over the stores. */
export const RESULT_DELETIONS_MAX = 200;

const selects = (deletion: Planned, { device, metric }: Name): boolean =>
  deletion.devices.some((pattern) => matchesPattern(pattern, device)) && selectsField(deletion, metric);

export function usesOf(
  { settings, formulas, samples }: FormulaState,
  site: string,
  devices = (): string[] => [],
): Use[] {
  const named = new Map([...settings.formulaVersions(site)].map((each) => [`${each.device} ${each.metric}`, each]));
  const all = [...named.values()].flatMap((each) =>
    each.device === '*' ? devices().map((device) => ({ ...each, device })) : each,
  );
  const results = new Map(all.map((each) => [`${each.device} ${each.metric}`, each]));
  return [...results.values()].flatMap(({ device, metric }) => {
    const key = `${site}/${device}`;
    const present = formulas.get({ key, metric });
    // The device reports this name itself, so the stored values are no results.
    if (present && samples.find(present.collision)) return [];
    const versions = settings
      .calibrations(key, metric)
      .filter(({ formula }, at, all) => formula !== all[at - 1]?.formula);
    return versions.flatMap(({ formula, fromMs }, at) =>
      inputsOf(key, formula).map((input): Use => {
        // A device's own backfill gets results with timestamps from before the formula.
        const startMs = at === 0 && input.key === key ? ALL_TIME.fromMs : fromMs;
        const span: Span = [startMs, versions[at + 1]?.fromMs ?? ALL_TIME.toMs];
        return {
          input: { device: input.key.slice(site.length + 1), metric: input.metric },
          result: { device, metric },
          span,
        };
      }),
    );
  });
}

/** The deletions of results, including the results of results. It stops once there are more than RESULT_DELETIONS_MAX. */
export async function resultDeletions(
  store: Reader,
  site: string,
  deletion: Planned,
  uses: readonly Use[],
): Promise<Planned[]> {
  const all = [deletion];
  for (const cause of all) {
    for (const { input, result, span } of uses.filter((use) => selects(cause, use.input))) {
      // A result that is deleted in the same range needs no second deletion. That also ends a cycle of formulas.
      if (!hasCondition(cause) && selects(cause, result)) continue;
      // Values from before a formula's first result must not count towards the limit.
      const sinceMs = hasCondition(deletion) ? await firstValueMs(store, site, result, span[0]) : span[0];
      if (sinceMs === undefined) continue;
      for await (const [startMs, endMs] of spansOf(store, site, cause, input)) {
        const [fromMs, toMs] = [Math.max(startMs, sinceMs), Math.min(endMs, span[1])];
        const covers = (other: Planned): boolean =>
          !hasCondition(other) && selects(other, result) && other.fromMs <= fromMs && toMs <= other.toMs;
        if (fromMs >= toMs || all.some(covers)) continue;
        const [devices, metrics] = [[result.device], [result.metric]];
        const summary = `delete results of ${result.metric} of ${result.device}`;
        if (
          all.push({ kind: 'delete', atMs: deletion.atMs, summary, devices, metrics, fromMs, toMs }) >
          RESULT_DELETIONS_MAX + 1
        )
          return all.slice(1);
      }
    }
  }
  return all.slice(1);
}

/** The times in which an input's latest value was one to delete: from each run of such values to the next value that stays. */
async function* spansOf(store: Reader, site: string, deletion: Planned, input: Name): AsyncGenerator<Span> {
  const column = quoteIdentifier(input.metric);
  const firstMs = async (fromMs: number, condition = ''): Promise<number> =>
    (await firstValueMs(store, site, input, fromMs, condition)) ?? Math.max(deletion.toMs, deletion.atMs + 1);
  const oldestMs = await firstMs(0);
  // Without a condition, the range may also cover rollups whose readings have expired. If it covers only those, the next raw value may be
  // months later, and the results up to it came from values that stay.
  const isFromStart = !hasCondition(deletion) && oldestMs >= deletion.fromMs;
  const endMs = oldestMs < deletion.toMs ? await firstMs(deletion.toMs) : deletion.toMs;
  const inRange = ` AND time < ${deletion.toMs}ms`;
  for (let atMs = deletion.fromMs; atMs < deletion.toMs;) {
    const startMs = isFromStart ? atMs : await firstMs(atMs, inRange + conditionOf(deletion, [column]));
    if (startMs >= deletion.toMs) return;
    const keptMs = hasCondition(deletion)
      ? await firstMs(startMs + 1, inRange + conditionOf(deletion, [column], false))
      : endMs;
    atMs = keptMs < deletion.toMs ? keptMs : endMs;
    yield [startMs, atMs];
  }
}

async function firstValueMs(store: Reader, site: string, { device, metric }: Name, fromMs: number, condition = '') {
  const columns = [metric, textField(metric)].map(quoteIdentifier).join(', ');
  const where = `${ofDevice(site, device)} AND time >= ${fromMs}ms${condition}`;
  const [found] = await store.query(`SELECT ${columns} FROM ${sourceOf()} WHERE ${where} LIMIT 1`);
  return found?.values[0]?.[0] as number | undefined;
}

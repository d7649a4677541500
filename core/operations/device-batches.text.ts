/* The client's side of a batch, shared by the command line and the console's browser code. */

import { chunksOf } from '../base/structures/chunks-of.ts';
import type { Input, Output } from '../clients/gateway-client/index.ts';
import { BYTE_ORDER_MARK, csvCell } from '../history/text-formats.ts';
import { BATCH_ROWS_MAX } from '../protocol/devices/selector.ts';
import type { BatchRow, DEVICE_BATCHES, DeviceFile, DeviceLogin, RowOutcome } from './device-batches.ts';

const LOGIN_COLUMNS = ['device', 'kind', 'label', 'location', 'username', 'password', 'url'] as const;

type Apply = typeof DEVICE_BATCHES.apply;
export type SendBatch = (body: Input<Apply, 'body'>) => Promise<Output<Apply, 'response'>>;
export type Progress = (done: number, total: number) => void;

/** Compares a file with the site. `outcomes` has an item for each of the file's rows. */
export async function previewFile(file: DeviceFile, send: SendBatch, progress: Progress) {
  const outcomes: RowOutcome[] = [];
  for (const rows of chunksOf(file.rows, BATCH_ROWS_MAX)) {
    outcomes.push(...(await send({ rows, dryRun: true })).outcomes);
    progress(outcomes.length, file.rows.length);
  }
  const refused = outcomes.flatMap(({ action, note = '' }, at) =>
    action === 'invalid' ? { line: file.lines[at] as number, message: note } : [],
  );
  const total = (wanted: RowOutcome['action']): number => outcomes.filter(({ action }) => action === wanted).length;
  const problems = [...file.problems, ...refused].sort((one, other) => one.line - other.line);
  return { added: total('add'), updated: total('update'), unchanged: total('unchanged'), problems, outcomes };
}

/**
 * Applies the rows that the preview found to differ. Each login is saved before its row counts as done, so an interruption loses none.
 * `save` is called once for every `savedAtOnce` rows.
 */
export async function applyFile(
  { rows }: DeviceFile,
  outcomes: readonly RowOutcome[],
  send: SendBatch,
  client: { save: (logins: DeviceLogin[]) => unknown; savedAtOnce: number; progress: Progress },
): Promise<void> {
  const isNew = new Set(rows.filter((_, at) => outcomes[at]?.hasNewLogin));
  // The devices of one location share a transaction.
  const changed = rows.filter((_, at) => outcomes[at]?.action !== 'unchanged');
  const sorted = [...Map.groupBy(changed, ({ location }) => location).values()].flat();
  const saved = new Set<string>();
  const save = async (logins: DeviceLogin[]): Promise<void> => {
    const unsaved = logins.filter(({ password }) => !saved.has(password));
    for (const { password } of unsaved) saved.add(password);
    if (unsaved.length > 0) await client.save(unsaved);
  };
  let [done, issue] = [0, undefined as number | undefined];
  for (const part of chunksOf(sorted, client.savedAtOnce)) {
    const logins: DeviceLogin[] = [];
    for (const rows of chunksOf(
      part.filter((row) => isNew.has(row)),
      BATCH_ROWS_MAX,
    )) {
      const issued = await send({ rows, loginsOnly: true, issue });
      logins.push(...issued.logins);
      issue = issued.issue;
    }
    await save(logins);
    for (const rows of chunksOf(part, BATCH_ROWS_MAX)) {
      // A login differs from the saved one only if someone has changed the account meanwhile.
      await save((await send({ rows, issue })).logins);
      done += rows.length;
      client.progress(done, sorted.length);
    }
  }
}

type Totals = Record<'added' | 'updated' | 'unchanged', number>;

export function totalsText(totals: Totals, isDryRun: boolean, count: (value: number) => string): string {
  const [added, updated, unchanged] = [count(totals.added), count(totals.updated), count(totals.unchanged)];
  const changed = isDryRun ? `Would add ${added} and update ${updated}` : `Added ${added} and updated ${updated}`;
  return `${changed}; ${unchanged} unchanged.`;
}

/** Splits a typed `key=value`. */
export function parseAttribute(text: string): [key: string, value: string] | undefined {
  const [, key, value = ''] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
  return key === undefined ? undefined : [key.trim().normalize().toLowerCase(), value.trim()];
}

/** Such as `location: Store 01 → Store 02; max: -15`. */
export function changesText({ changes, note }: RowOutcome): string {
  const texts = changes.map(({ field, from, to }) => `${field}: ${from && `${from} → `}${to || '(removed)'}`);
  return [...texts, ...(note ? [note] : [])].join('; ');
}

/** A negative number is no formula, so it stays a number in a spreadsheet. */
const csvLine = (cells: readonly string[]): string =>
  `${cells.map((cell) => (/^-\d+(?:\.\d+)?$/.test(cell) ? cell : csvCell(cell))).join()}\n`;

export function loginsCsv(logins: readonly DeviceLogin[], hasHeader = true): string {
  const lines = logins.map((login) => csvLine(LOGIN_COLUMNS.map((column) => login[column])));
  return (hasHeader ? csvLine(LOGIN_COLUMNS) : '') + lines.join('');
}

export function devicesCsv(rows: readonly BatchRow[]): string {
  const keys = [...new Set(rows.flatMap(({ attributes = {} }) => Object.keys(attributes)))].sort();
  const lines = rows.map(({ device, kind = '', label = '', location = '', attributes = {} }) => {
    const values = new Map(Object.entries(attributes));
    return csvLine([device, kind, label, location, ...keys.map((key) => values.get(key) ?? '')]);
  });
  const text = csvLine(['device', 'kind', 'label', 'location', ...keys]) + lines.join('');
  return /\P{ASCII}/u.test(text) ? BYTE_ORDER_MARK + text : text;
}

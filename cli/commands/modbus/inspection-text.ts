import { table } from '../../../core/base/command/output.ts';
import { ORDERS, TABLES, WIDTHS } from '../../../core/inputs/modbus/index.ts';
import type { Inspection } from './inspect.ts';

/** A table for each kind of register, with a column for each address. */
export function inspectionText(results: readonly Inspection[]): string {
  return TABLES.map((name) => results.filter((result) => result.table === name))
    .filter((columns) => columns.length > 0)
    .map(tableText)
    .join('\n\n');
}

function tableText(columns: readonly Inspection[]): string {
  const row = (label: string, cell: (column: Inspection) => unknown): string[] => [
    label,
    ...columns.map((column) => `${cell(column) ?? '-'}`),
  ];
  const headings = row('', ({ table, address, shift }) => `${table}: ${address}${['  (-1)', '', '  (+1)'][shift + 1]}`);
  const rows = [
    row('register', ({ register }) => register),
    row('value', ({ value }) => (value === undefined ? undefined : value ? 'on' : 'off')),
    row('hex', ({ words }) =>
      words
        ?.slice(0, 4)
        .map((word) => word.toString(16).padStart(4, '0'))
        .join(' '),
    ),
    row('bits 15..0', ({ words }) => words?.[0]?.toString(2).padStart(16, '0')),
    ...[...Object.keys(WIDTHS), 'string'].flatMap((type) =>
      ORDERS.map((order) => row(`${type.padEnd(7)} ${order}`, ({ values }) => values?.[type]?.[order])),
    ),
  ];
  const filled = rows.filter((cells) => cells.slice(1).some((cell) => cell !== '-'));
  const errors = columns.flatMap(({ table, address, error }) => (error ? [`${table} ${address}: ${error}.`] : []));
  return [...(filled.length > 1 ? [table(headings, filled)] : []), ...errors].join('\n');
}

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { count } from '../format.ts';

export interface Column<Row> {
  label: string;
  cell: (row: Row) => ComponentChildren;
  /** Makes the heading a button that sorts by this key. */
  sortKey?: string;
  /** `num` aligns right, `row-actions` holds buttons, `wide` takes a whole line on a phone, `no-phone` is hidden there. */
  class?: string;
}

interface Sort {
  key: string;
  isDescending: boolean;
}

interface TableProps<Row> {
  /** The accessible name. */
  label: string;
  columns: readonly (Column<Row> | false)[];
  rows: readonly Row[];
  rowKey: (row: Row) => string | number;
  empty?: ComponentChildren;
  /** The sort order to show in the headings; the caller sorts the rows itself. */
  sort?: Sort;
  onSort?: (sort: Sort) => void;
  /** Pages the rows in the browser. For paging on the server, use Pager. */
  pageSize?: number;
  class?: string;
}

/** On a phone each row becomes a block, with headings beside the values. */
export function Table<Row>({ rows, sort, onSort, pageSize, ...props }: TableProps<Row>) {
  const [wantedOffset, setOffset] = useState(0);
  if (rows.length === 0 && props.empty !== undefined) return <>{props.empty}</>;
  const columns = props.columns.filter((column) => column !== false);
  const offset = wantedOffset < rows.length ? wantedOffset : 0;
  const heading = ({ label, sortKey, class: name }: Column<Row>) => {
    const isSorted = sortKey !== undefined && sortKey === sort?.key;
    const direction = sort?.isDescending ? 'descending' : 'ascending';
    return (
      <th key={label} scope="col" class={name} aria-sort={isSorted ? direction : undefined}>
        {sortKey === undefined ? (
          <span>{label}</span>
        ) : (
          <button
            type="button"
            onClick={() => onSort?.({ key: sortKey, isDescending: isSorted && !sort?.isDescending })}
          >
            {label}
          </button>
        )}
      </th>
    );
  };
  return (
    <>
      <table class={`table ${props.class ?? ''}`} aria-label={props.label}>
        <thead>
          <tr>{columns.map(heading)}</tr>
        </thead>
        <tbody>
          {rows.slice(offset, offset + (pageSize ?? rows.length)).map((row) => (
            <tr key={props.rowKey(row)} data-key={props.rowKey(row)}>
              {columns.map((column) => (
                <td key={column.label} class={column.class} data-label={column.label}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {pageSize !== undefined && <Pager offset={offset} limit={pageSize} total={rows.length} onChange={setOffset} />}
    </>
  );
}

/** Shows nothing when all rows fit on one page. `hasMore` means that `total` is only a lower bound. */
export function Pager(props: {
  offset: number;
  limit: number;
  total: number;
  hasMore?: boolean;
  onChange: (offset: number) => void;
}) {
  const { offset, limit, total, onChange } = props;
  if (offset === 0 && total <= limit) return null;
  // aria-disabled, because a disabled button would lose keyboard focus.
  const step = (label: string, isEnabled: boolean, to: number) => (
    <button type="button" class="quiet" aria-disabled={!isEnabled} onClick={() => isEnabled && onChange(to)}>
      {label}
    </button>
  );
  return (
    <div class="pager">
      <p>
        {count(Math.min(offset + 1, total))}–{count(Math.min(offset + limit, total))}
        {!props.hasMore && ` of ${count(total)}`}
      </p>
      {step('Previous', offset > 0, Math.max(0, Math.min(offset, total) - limit))}
      {step('Next', offset + limit < total, offset + limit)}
    </div>
  );
}

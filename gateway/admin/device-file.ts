import { parentsOf } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { unguarded } from '../../core/history/text-formats.ts';
import { headOf, parseNumber, type TextFile } from '../../core/inputs/data-files/index.ts';
import { type BatchRow, type DeviceFile, deviceRowSchema } from '../../core/operations/device-batches.ts';
import {
  attributeKeySchema,
  deviceId,
  isMeshName,
  looksLikeSecret,
  RESERVED_KEYS,
  secretText,
} from '../../core/protocol/index.ts';
import { readHeadedList } from './csv-list.ts';
import { grantsOfRow } from './device-kinds.ts';
import { type JsonRecord, readJsonList } from './json-device-list.ts';

const ROWS_MAX = 200_000;
/** The headings of the column that identifies a device, best first. Under those of names, any text is taken. */
const NAME_HEADINGS = ['device_name', 'name', 'friendly_name'];
const DEVICE_HEADINGS = ['device', 'device_id', ...NAME_HEADINGS, 'id', 'dev_eui', 'deveui', 'ieee_address'];
/** A database's own key, by which no device publishes. */
const SURROGATE_ID = /^(?:\d*|[\da-f]{8}-[\da-f-]{27})$/i;
const FIELDS = ['device', 'kind', 'label', 'location'];
const DECIMAL_COMMA = /^[-−+]?\d+,\d+$/;
/** The comma may also separate thousands. */
const GROUPED = /^[-−+]?[1-9]\d{0,2},\d{3}$/;
/** How a spreadsheet saves a long number, such as an IMEI. */
const ROUNDED = /^\d(?:[.,]\d+)?E\+[1-9]\d$/;

const keyOf = (heading: string): string =>
  heading
    .normalize()
    .toLowerCase()
    .replace(/[\s-]+/g, '_');

const deviceFileError = ({ report }: TextFile, reason: string, line?: number): LatticeError =>
  new LatticeError('FILE_INVALID', report.error(reason, line).message, { remedy: 'See docs/device-import.md.' });

const rankOf = (heading: string): number => DEVICE_HEADINGS.indexOf(keyOf(heading));

async function readList(file: TextFile) {
  if (/^\s*(?:\[\s*)?\{/.test((await headOf(file, 3)).join(''))) {
    const { header: cells, records } = await readJsonList(file);
    const [best] = cells.filter((key) => rankOf(key) >= 0).sort((one, other) => rankOf(one) - rankOf(other));
    if (best === undefined) throw deviceFileError(file, 'no list of devices with a "name" or an "id" was found');
    return { header: { cells, line: 1 }, separator: ',', keyColumn: cells.indexOf(best), records: [records] };
  }
  const list = await readHeadedList(file, rankOf);
  if (list === undefined) throw deviceFileError(file, 'no header row with a column named "device" was found');
  return list;
}

/** Reads a CSV or JSON file of devices. A bad row becomes a problem. Throws FILE_INVALID if the file has no usable header. */
export async function readDeviceFile(file: TextFile): Promise<DeviceFile> {
  const { report } = file;
  const list = await readList(file);
  const { header, separator } = list;
  const records: JsonRecord[] = [];
  for await (const some of list.records) {
    for (const record of some) records.push(record);
    if (records.length > ROWS_MAX) throw deviceFileError(file, `the file has over ${ROWS_MAX} rows; split it`);
  }
  const headings = header.cells.map(keyOf);
  const [euiColumn, idColumn] = [headings.findIndex((key) => /^dev_?eui$/.test(key)), headings.indexOf('id')];
  // Beside an id, a name is a label if it is free text, as it always is on a LoRaWAN server.
  const isById =
    NAME_HEADINGS.includes(headings[list.keyColumn] as string) &&
    idColumn >= 0 &&
    (euiColumn >= 0 ||
      (records.some(({ cells }) => !isMeshName(cells[list.keyColumn] ?? '')) &&
        !records.every(({ cells }) => SURROGATE_ID.test(cells[idColumn] ?? ''))));
  const keyColumn = isById ? idColumn : list.keyColumn;
  const isByName = NAME_HEADINGS.includes(headings[keyColumn] as string);
  const isByAddress = DEVICE_HEADINGS.indexOf(headings[keyColumn] as string) > DEVICE_HEADINGS.indexOf('id');
  const labelColumn = isById ? list.keyColumn : headings.indexOf('name');
  const isLeftOut = header.cells.map((heading, at) => {
    const key = headings[at] as string;
    const isSecret = looksLikeSecret(heading) || looksLikeSecret(key);
    if (isSecret) report.warn(`left out a column: ${secretText(heading)}`, header.line);
    if (isSecret || at === keyColumn || at === labelColumn) return true;
    const isReserved = RESERVED_KEYS.includes(key) && !FIELDS.includes(key);
    if (isReserved)
      report.warn(`left out the column "${heading}", whose name is reserved; rename it to keep it`, header.line);
    return isReserved;
  });
  const keys = headings.map((key, at) => (isLeftOut[at] ? '' : key)).with(keyColumn, 'device');
  for (const [at, key] of keys.entries()) {
    const fault = FIELDS.includes(key) ? undefined : attributeKeySchema.safeParse(key).error?.issues[0]?.message;
    const reason = keys.indexOf(key) < at ? 'occurs twice' : fault;
    if (key && reason)
      throw deviceFileError(file, `the heading "${header.cells[at]}" ${reason}; rename it`, header.line);
  }
  const numberIn = (cell: string, line: number): string => {
    // A file with commas between its cells is not from a spreadsheet that writes decimal commas.
    const hasComma = separator !== ',' && DECIMAL_COMMA.test(cell) && !GROUPED.test(cell);
    if (hasComma) report.warn('read a decimal comma as a point', line, cell);
    else if (ROUNDED.test(cell))
      report.warn('a spreadsheet may have rounded this; format its column as text', line, cell);
    else if (Number.isNaN(Number(cell.replace('−', '-'))) && parseNumber(cell))
      report.warn('kept as text; write a limit as a plain number, such as -1234.5', line, cell);
    return hasComma ? cell.replace(',', '.') : cell;
  };

  const found = new Map<string, { row: BatchRow; line: number }>();
  const problems: DeviceFile['problems'] = [];
  const read = (cells: JsonRecord['cells'], line: number, width: number): string | undefined => {
    const stray = cells.find((cell, at) => cell && !keys[at] && !isLeftOut[at]);
    if (stray !== undefined) return `${JSON.stringify(stray)} is in a column without a heading.`;
    const named = keys.flatMap((key, at) =>
      key && (cells[at] !== undefined || at >= cells.length)
        ? [[key, unguarded(cells[at] ?? '', separator)] as const]
        : [],
    );
    const { kind, ...fields } = Object.fromEntries(named.filter(([key]) => FIELDS.includes(key)));
    const others = named.flatMap(([key, cell]) => (FIELDS.includes(key) ? [] : [[key, numberIn(cell, line)]]));
    if (isByAddress) others.push([headings[keyColumn] as string, fields['device'] ?? '']);
    const attributes = others.length > 0 ? Object.fromEntries(others) : undefined;
    const given = fields['device'] || (isById ? cells[euiColumn]?.toLowerCase() : undefined) || '';
    const name = isByName && given !== '' && !isMeshName(given) ? given : undefined;
    const label =
      fields['label'] || name || (labelColumn !== keyColumn && unguarded(cells[labelColumn] ?? '', separator));
    const { data: row, error } = deviceRowSchema.safeParse({
      ...fields,
      device: name === undefined ? (isByAddress ? given.toLowerCase() : given) : deviceId(name),
      ...(name && { name }),
      ...(label && { label }),
      kind: kind?.toLowerCase() || undefined,
      attributes,
    });
    const cellOf = (key: unknown): string => JSON.stringify(cells[keys.indexOf(String(key))]?.slice(0, 70) ?? '');
    if (error)
      return error.issues
        .map(({ path, message }) => `${String(path.at(-1))} ${cellOf(path.at(-1))} ${message}.`)
        .join(' ');
    if (!kind && /^(?:totals?|sum)$/i.test(row.device)) return 'This looks like a total. Delete it, or give it a kind.';
    const odd = cells.find((cell, at) => keys[at] && /[^\S ]| {2}/.test(cell ?? ''));
    if (odd) report.warn('kept a no-break, double or special space, which a typed selector will not match', line, odd);
    if (keys.slice(width).some(Boolean))
      report.warn('the row ends early; its missing cells count as empty, which removes their values', line, row.device);
    const first = found.get(row.device);
    if (first === undefined) found.set(row.device, { row, line });
    else if (JSON.stringify(first.row) === JSON.stringify(row)) report.warn('skipped a repeated row', line, row.device);
    else return `${row.device} is also on line ${first.line}, with other values.`;
    return undefined;
  };
  for (const { cells, line, width } of records) {
    const message = read(cells, line, width);
    if (message !== undefined) problems.push({ line, message });
  }

  // The site cannot tell that a device is behind a hub that this file adds.
  for (const { row, line } of found.values()) {
    const hub = parentsOf(row.device).find((name) => grantsOfRow(found.get(name)?.row.kind, '_').publish.length > 0);
    if (hub !== undefined) row.kind ??= 'none';
    if (hub !== undefined && row.kind !== 'none')
      problems.push({ line, message: `${row.device} is behind ${hub}, and can have no login. Leave its kind empty.` });
  }
  const all = [...found.values()];
  return { rows: all.map(({ row }) => row), lines: all.map(({ line }) => line), problems, warnings: report.warnings };
}

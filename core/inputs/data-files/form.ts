export const UPLOAD_MB_MAX = 10;

interface FormField {
  label: string;
  hint?: string;
  choices?: Record<string, string>;
  /** Takes one entry on each line. */
  isList?: true;
}

/** The options of an import, as the console asks for them. */
export const IMPORT_FIELDS: Record<string, FormField> = {
  device: { label: 'Device', hint: 'An existing or a new one. If empty, the file names it.' },
  dateFormat: {
    label: 'Date order',
    choices: { dmy: 'Day first', mdy: 'Month first', ymd: 'Year first', serial: 'Spreadsheet day numbers' },
  },
  decimal: { label: 'Decimal mark', choices: { point: 'Point: 1,234.5', comma: 'Comma: 1.234,5' } },
  timeZone: { label: 'Time zone', hint: 'Such as Europe/Berlin or UTC+01:00.' },
  kind: {
    label: 'Meter values',
    choices: { total: 'Meter readings', amount: 'Use in each interval', daily: 'Use so far that day' },
  },
  times: { label: 'Times mark', choices: { start: 'The start of each interval', end: 'The end of each interval' } },
  timeColumn: { label: 'Time column' },
  deviceColumn: { label: 'Device column' },
  metricColumn: { label: 'Quantity column' },
  oneSeries: { label: 'One sensor', choices: { true: 'All rows are from one sensor' } },
  keepNames: { label: 'Keep headings', choices: { true: 'Use the headings as they are' } },
  rename: { label: 'Column names', hint: 'One on each line, such as Probe 1=temperature.', isList: true },
  unit: { label: 'Column units', hint: 'One on each line, such as Temp=°F.', isList: true },
  drop: { label: 'Columns to ignore', hint: 'One on each line.', isList: true },
  missing: { label: 'Marks for no value', hint: 'One on each line, such as -999.', isList: true },
  precision: { label: 'Time unit', choices: { s: 'Seconds', ms: 'Milliseconds', us: 'µs', ns: 'ns' } },
  separator: { label: 'Column separator' },
  encoding: { label: 'Text encoding', hint: 'Such as windows-1252. If empty, UTF-8.' },
};

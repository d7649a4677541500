export { ColumnChoices } from './column-choices.ts';
export { readTable, type Table, type TableOptions, type TableRow } from './csv/table.ts';
export { epochUnit } from './csv/time-column.ts';
export { mapSeries } from './influx-series.ts';
export { type FileOptions, NS_PER_UNIT, type Precision } from './options.ts';
export { quantityOf, standardUnit } from './quantities.ts';
export { FileReport, printWarning } from './report.ts';
export { firstSpellings } from './spellings.ts';
export { headOf, openTextFile, type TextFile } from './text-file.ts';

export { FLAGS, NONE, ReadingBatch } from './batch.ts';
export { Column, DeviceRow, SeriesRow, Shape, type StoredFields, type ValueKind } from './rows.ts';
export { SeriesTable } from './table.ts';

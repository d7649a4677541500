export { type BatteryScale, isBareBattery, mayBeBattery, nextScale } from '../../core/protocol/units/battery-scale.ts';
export { FLAGS, liveValue, NONE, ReadingBatch, rawValue } from './batch.ts';
export { correctedMsOf, deviceClockOf, takenMsOf } from './device-clock.ts';
export { decodedFields, interned, Reshape, type Stage } from './reshape.ts';
export { Column, DeviceRow, Layout, Shape, type StoredFields } from './rows.ts';
export { SeriesTable } from './table.ts';

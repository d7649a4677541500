export type { Api, RequestOptions } from './api.ts';
export type { Batch, ConsumedReading, ConsumeOptions, ConsumerEvent } from './consume.ts';
export type { CallOptions, DeviceHandle, DeviceInfo, DeviceSelection, SettingsState, ValuesOf } from './devices.ts';
export type { HistoryQuery, ReadingsQuery } from './history.ts';
export type { SiteLogin } from './login.ts';
export type { Site } from './site.ts';

import type { ForeignTopics } from '../../core/device/link/index.ts';
import type { Values } from '../../core/protocol/index.ts';
import type { Board, Firmware } from './firmware.ts';
import { tasmota } from './tasmota.ts';
import { zigbee2mqtt } from './zigbee2mqtt.ts';

export const DIALECT_NAMES = ['lattice', 'tasmota', 'zigbee2mqtt'] as const;
export type DialectName = (typeof DIALECT_NAMES)[number];

/** A common firmware that any fleet can imitate. */
export interface Dialect {
  topics(device: string): ForeignTopics;
  encode(tsMs: number, values: Values): string;
  firmware(device: string, board: Board): Firmware;
}

export const DIALECTS: Record<DialectName, Dialect | undefined> = { lattice: undefined, tasmota, zigbee2mqtt };

import type { RegisterMap } from './map.ts';

type Entry = RegisterMap['registers'][number];

/** Eastron's values are all float32 input registers, with the high word first. */
const float = (name: string, register: number, unit?: string): Entry =>
  unit === undefined ? { name, register, type: 'float32' } : { name, register, type: 'float32', unit };

const phases = (name: string, first: number, unit?: string): Entry[] =>
  [0, 1, 2].map((phase) => float(`${name}_${phase + 1}`, first + 2 * phase, unit));

const EASTRON_TOTALS = [
  float('frequency', 30071, 'Hz'),
  float('energy_import', 30073, 'kWh'),
  float('energy_export', 30075, 'kWh'),
  float('energy', 30343, 'kWh'),
];

/** Maps that can be used by name. They are code, so that the shim's single file has them too. docs/modbus.md names their sources. */
export const SHIPPED_MAPS: Readonly<Record<string, RegisterMap>> = {
  sdm120: {
    description: 'Eastron SDM120 single-phase meter',
    registers: [
      float('voltage', 30001, 'V'),
      float('current', 30007, 'A'),
      float('power', 30013, 'W'),
      float('apparent_power', 30019, 'VA'),
      float('reactive_power', 30025, 'var'),
      float('power_factor', 30031),
      ...EASTRON_TOTALS,
    ],
  },
  sdm630: {
    description: 'Eastron SDM630 three-phase meter',
    registers: [
      ...phases('voltage', 30001, 'V'),
      ...phases('current', 30007, 'A'),
      ...phases('power', 30013, 'W'),
      ...phases('apparent_power', 30019, 'VA'),
      ...phases('reactive_power', 30025, 'var'),
      ...phases('power_factor', 30031),
      float('power', 30053, 'W'),
      float('apparent_power', 30057, 'VA'),
      float('reactive_power', 30061, 'var'),
      float('power_factor', 30063),
      ...EASTRON_TOTALS,
    ],
  },
  'xy-md02': {
    description: 'XY-MD02 temperature and humidity probe',
    registers: [
      { name: 'temperature', input: 1, type: 'int16', scale: 0.1, unit: '°C' },
      { name: 'humidity', input: 2, type: 'uint16', scale: 0.1, unit: '%' },
    ],
  },
};

export { amountIn, asWritten, conditionText, RELATIONS, stateIndex, type Wording } from './conditions.ts';
export { markedUnit, markedUnits } from './differences.ts';
export { type Conversion, type DisplayUnit, displayUnit, UNIT_SYSTEMS, type UnitSystem } from './display.ts';

export { Calibration, forEachOutOfRange } from './calibration.ts';
export { FormulaStage, type FormulaState } from './formula-stage.ts';
export { FormulaTasks } from './formula-tasks.ts';
export { compileFormula, corrected, type Formula, FormulaBook, resultOf } from './formulas.ts';
export { byPrecedence, isEntitled, Profiles, selectorOf, settingsOf, vouchedSelector } from './profiles.ts';
export { type Input, Samples } from './samples.ts';
export { CLEAR_ALL, type DeviceChange, inputsOf, MetricSettings } from './settings.ts';
export { WINDOWS_MAX, Windows, type WindowsOptions, type WindowValue } from './windows.ts';

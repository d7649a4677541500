export interface BuiltIn {
  /** Parameter names, for messages. */
  parameters: string;
  argumentsMin: number;
  argumentsMax: number;
  /** The result's unit, for a physical quantity. */
  unit: string | undefined;
  /** NaN or an infinity outside the domain. */
  apply(...args: number[]): number;
}

const ZERO_CELSIUS_K = 273.15;
/** The Magnus formula over water, from the WMO Guide to Instruments and Methods of Observation (WMO-No. 8), annex 4.B. */
const MAGNUS = { hPa: 6.112, b: 17.62, cel: 243.12 };
const WATER_VAPOUR_J_PER_KG_K = 461.5;
/** The ICAO standard atmosphere: its lapse rate, its temperature at sea level, and g M / (R L). */
const ATMOSPHERE = { kelvinPerM: 0.0065, kelvin: 288.15, exponent: 5.25588 };

const within = (value: number, min: number, max: number): number => (value >= min && value <= max ? value : Number.NaN);

/** The range excludes a DS18B20's -127. */
const saturationHPa = (cel: number): number =>
  MAGNUS.hPa * Math.exp((MAGNUS.b * within(cel, -80, 100)) / (MAGNUS.cel + cel));

/** A humidity of 0 comes from a failed sensor. In saturated air, a sensor or its calibration may give a little over 100. */
const vapourHPa = (cel: number, percent: number): number =>
  (saturationHPa(cel) * Math.min(100, within(percent, 1e-9, 110))) / 100;

function dewPointCel(cel: number, percent: number): number {
  const gamma = Math.log(vapourHPa(cel, percent) / MAGNUS.hPa);
  return (MAGNUS.cel * gamma) / (MAGNUS.b - gamma);
}

const deficitKPa = (cel: number, percent: number, leafCel = cel): number =>
  (saturationHPa(leafCel) - vapourHPa(cel, percent)) / 10;

const absoluteGPerM3 = (cel: number, percent: number): number =>
  (1e5 * vapourHPa(cel, percent)) / (WATER_VAPOUR_J_PER_KG_K * (cel + ZERO_CELSIUS_K));

/** The barometric formula. Without a temperature, it assumes the standard atmosphere's at that altitude. */
function seaLevelHPa(hPa: number, altitudeM: number, cel?: number): number {
  const lapseK = ATMOSPHERE.kelvinPerM * within(altitudeM, -500, 11_000);
  const stationK = cel === undefined ? ATMOSPHERE.kelvin - lapseK : within(cel, -80, 100) + ZERO_CELSIUS_K;
  return within(hPa, 100, 1_200) * (1 + lapseK / stationK) ** ATMOSPHERE.exponent;
}

/** Halves round away from zero, as in a spreadsheet. toPrecision removes the binary error that would make 1.005 round down. */
function round(value: number, digits = 0): number {
  const scale = 10 ** Math.trunc(digits);
  return (Math.sign(value) * Math.round(Number((Math.abs(value) * scale).toPrecision(15)))) / scale;
}

/** In `parameters`, brackets mark an optional one, and an ellipsis any number. */
function builtIn(parameters: string, apply: BuiltIn['apply'], unit?: string): BuiltIn {
  const names = parameters.split(', ');
  const argumentsMin = names.filter((name) => /^\w/.test(name)).length;
  return { parameters, argumentsMin, argumentsMax: names.includes('…') ? Infinity : names.length, unit, apply };
}

export const FUNCTIONS: ReadonlyMap<string, BuiltIn> = new Map(
  Object.entries({
    dew_point: builtIn('temperature, humidity', dewPointCel, '°C'),
    vpd: builtIn('temperature, humidity, [leaf_temperature]', deficitKPa, 'kPa'),
    absolute_humidity: builtIn('temperature, humidity', absoluteGPerM3, 'g/m³'),
    sea_level_pressure: builtIn('pressure, altitude, [temperature]', seaLevelHPa, 'hPa'),
    abs: builtIn('x', Math.abs),
    min: builtIn('a, b, …', Math.min),
    max: builtIn('a, b, …', Math.max),
    avg: builtIn('a, b, …', (...values) => values.reduce((sum, value) => sum + value) / values.length),
    round: builtIn('x, [digits]', round),
    floor: builtIn('x', Math.floor),
    ceil: builtIn('x', Math.ceil),
    sqrt: builtIn('x', Math.sqrt),
    pow: builtIn('x, y', Math.pow),
    exp: builtIn('x', Math.exp),
    ln: builtIn('x', Math.log),
    log10: builtIn('x', Math.log10),
    clamp: builtIn('x, low, high', (x, low, high) => (low <= high ? Math.min(Math.max(x, low), high) : Number.NaN)),
  }),
);

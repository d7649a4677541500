import { describe, expect, it } from 'vitest';
import { evaluate, parseExpression, type Value } from '../../../../core/protocol/expression/index.ts';

const run = (text: string): Value => evaluate(parseExpression(text).root, () => undefined);
const errorOf = (text: string, expected: number): number => Math.abs(Number(run(text)) - expected);

/** Over supercooled water, in Pa: Murphy and Koop, Q. J. R. Meteorol. Soc. 131 (2005), equation 10. */
function saturationPa(cel: number): number {
  const k = cel + 273.15;
  const low = 54.842763 - 6763.22 / k - 4.21 * Math.log(k) + 0.000367 * k;
  return Math.exp(
    low + Math.tanh(0.0415 * (k - 218.8)) * (53.878 - 1331.22 / k - 9.44523 * Math.log(k) + 0.014025 * k),
  );
}

describe('the built-in functions', () => {
  // Sensirion, SHTxx application note "Dew-point Calculation"; the last is PsychroLib's example, by ASHRAE's equations.
  it.each([
    [25, 10, -8.77],
    [50, 90, 47.9],
    [25, 80, 21.31],
  ])('give the dew point at %d °C and %d %', (cel, percent, expected) => {
    expect(errorOf(`dew_point(${cel}, ${percent})`, expected)).toBeLessThan(0.02);
  });

  // Saturation pressures in Pa: ASHRAE Handbook, Fundamentals (2017), chapter 1, table 3.
  it.each([
    [5, 872.6],
    [25, 3169.7],
    [50, 12_351.3],
  ])('give the vapour-pressure deficit at %d °C', (cel, pa) => {
    expect(errorOf(`vpd(${cel}, 60) / ${0.4 * pa} * 1000`, 1)).toBeLessThan(0.004);
  });

  it('give the deficit of a leaf that is cooler than the air', () => {
    expect(errorOf('vpd(25, 20, 5)', 0.8726 - 0.2 * 3.1697)).toBeLessThan(0.003);
  });

  // Saturated vapour in g/m³: CRC Handbook of Chemistry and Physics, 62nd edition.
  it.each([
    [0, 4.86],
    [10, 9.42],
    [20, 17.33],
    [30, 30.43],
  ])('give the absolute humidity at %d °C', (cel, saturated) => {
    expect(errorOf(`absolute_humidity(${cel}, 50) / ${saturated / 2}`, 1)).toBeLessThan(0.007);
  });

  // The Magnus formula is an approximation, good to 0.6% from -45 to 60 °C.
  it.each([-5, -18, -30])('refer to water, as humidity sensors do, at %d °C', (cel) => {
    const percent = (100 * saturationPa(cel - 4)) / saturationPa(cel);
    expect(errorOf(`dew_point(${cel}, ${percent})`, cel - 4)).toBeLessThan(0.03);
    expect(errorOf(`vpd(${cel}, 50) * 2000 / ${saturationPa(cel)}`, 1)).toBeLessThan(0.006);
    const gPerM3 = (18.015 * saturationPa(cel)) / (8.3145 * (cel + 273.15));
    expect(errorOf(`absolute_humidity(${cel}, 100) / ${gPerM3}`, 1)).toBeLessThan(0.006);
  });

  // The standard atmosphere: ASHRAE Handbook, Fundamentals (2017), chapter 1, table 1.
  it.each([
    [-500, 1074.78, 18.2],
    [500, 954.61, 11.8],
    [1000, 898.75, 8.5],
    [4000, 616.4, -11],
  ])('reduce the pressure at %d m to sea level', (altitudeM, hPa, cel) => {
    expect(errorOf(`sea_level_pressure(${hPa}, ${altitudeM})`, 1013.25)).toBeLessThan(0.02);
    expect(errorOf(`sea_level_pressure(${hPa}, ${altitudeM}, ${cel})`, 1013.25)).toBeLessThan(0.03);
  });

  // From PsychroLib's tests.
  it("use the station's temperature", () => {
    expect(errorOf('sea_level_pressure(1012.265, 105, 17.19)', 1024.84)).toBeLessThan(0.02);
  });

  it('take a humidity a little over 100% for saturated air', () => {
    expect(errorOf('dew_point(12, 102.5)', 12)).toBeLessThan(1e-9);
    expect(run('vpd(12, 100.4)')).toBeCloseTo(0, 9);
  });

  it.each([
    'dew_point(20, 0)',
    'dew_point(20, 111)',
    'dew_point(-127, 50)',
    'vpd(20, -1)',
    'absolute_humidity(293, 50)',
    'sea_level_pressure(101325, 100)',
    'sea_level_pressure(1000, 50000)',
  ])('give no value for %s', (text) => expect(run(text)).toBeUndefined());
});

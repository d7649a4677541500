import type { MetricName } from '../../protocol/index.ts';

/*
 * The supported sensors; `lattice flash --sensors`, the readers and docs/reference/sensors.md derive from this table. Units are
 * what each kernel driver really reports, which may differ from its subsystem's ABI.
 */

/** Factors from a sysfs unit to the unit of the metric. */
const FACTORS = {
  '°C': 1,
  'm°C': 1e-3,
  '%': 1,
  'm%': 1e-3,
  kPa: 10,
  lx: 1,
  'µg/m³': 1,
  Ω: 1,
  index: 1,
  rpm: 1,
  mV: 1e-3,
  µV: 1e-6,
  mA: 1e-3,
  µA: 1e-6,
  mW: 1e-3,
  µW: 1e-6,
  '% by volume': 1e4,
  '10⁶ ppm': 1e6,
  '10⁹ ppb': 1e9,
};

export type Quantity = readonly [metric: MetricName, unit: keyof typeof FACTORS | 'kPa or hPa'];
/** The quantity that each sysfs attribute measures, keyed by its name without `_input` or `_raw`. */
export type Channels = Readonly<Record<string, Quantity>>;

export function toMetricUnit(value: number, [, unit]: Quantity): number {
  // A barometer measures 300 to 1100 hPa, so the magnitude identifies the unit.
  if (unit === 'kPa or hPa') return value < 200 ? value * FACTORS.kPa : value;
  return value * FACTORS[unit];
}

export interface SensorModel {
  /** A pin that the overlay claims besides the bus. */
  interruptGpio?: number;
  subsystem: 'iio' | 'hwmon' | 'w1' | 'power_supply';
  /** The kernel module. */
  driver: string;
  channels: Channels;
  /** I²C addresses, the overlay's default first. Empty for a sensor on a GPIO pin. */
  addresses: readonly number[];
  /** The device tree overlay. Default: `i2c-sensor` with the model as its parameter. Null if there is none. */
  overlay?: string | null;
  /** Other values of the sysfs `name` attribute. */
  aliases?: readonly string[];
  /** True if reading a channel blocks until the chip's next measurement. */
  isSlow?: boolean;
  /** The pause that the chip needs between two measurements. */
  retryMs?: number;
  note?: string;
}

const range = (first: number, last: number): number[] => Array.from({ length: last - first + 1 }, (_, i) => first + i);
const modelIn =
  (subsystem: SensorModel['subsystem']) =>
  (driver: string, addresses: number[], channels: Channels, more: Partial<SensorModel> = {}): SensorModel => ({
    subsystem,
    driver,
    addresses,
    channels,
    ...more,
  });
const iio = modelIn('iio');
const hwmon = modelIn('hwmon');

export const TEMPERATURE: Quantity = ['temperature', 'm°C'];
export const BATTERY: Channels = { capacity: ['battery', '%'], voltage_now: ['voltage', 'µV'] };
const BAROMETER: Channels = { in_temp: TEMPERATURE, in_pressure: ['pressure', 'kPa'] };
const IIO_HYGROMETER: Channels = { in_temp: TEMPERATURE, in_humidityrelative: ['humidity', 'm%'] };
const LIGHT: Channels = { in_illuminance: ['illuminance', 'lx'] };
const UV: Channels = { in_uvindex: ['uv_index', 'index'] };
const ADC: Channels = Object.fromEntries(range(0, 3).map((input) => [`in_voltage${input}`, ['voltage', 'mV']]));
export const PARTICULATES: Channels = {
  in_massconcentration_pm1: ['pm1', 'µg/m³'],
  in_massconcentration_pm2p5: ['pm25', 'µg/m³'],
  in_massconcentration_pm4: ['pm4', 'µg/m³'],
  in_massconcentration_pm10: ['pm10', 'µg/m³'],
};
const THERMOMETER: Channels = { temp1: TEMPERATURE };
const HYGROMETER: Channels = { temp1: TEMPERATURE, humidity1: ['humidity', 'm%'] };
const POWER_MONITOR: Channels = {
  in0: ['shunt_voltage', 'mV'],
  in1: ['voltage', 'mV'],
  curr1: ['current', 'mA'],
  power1: ['power', 'µW'],
};
const TWO_BAR_ONLY = 'The driver computes pressure for the 2 bar variant (02BA) only.';

export const SENSOR_MODELS: Readonly<Record<string, SensorModel>> = {
  // Sets the gain, since the overlay's default would clip the first input at 2.048 V.
  ads1015: iio('ti-ads1015', range(0x48, 0x4b), ADC, { overlay: 'ads1015,cha_gain=1' }),
  ads1115: iio('ti-ads1015', range(0x48, 0x4b), ADC, { overlay: 'ads1115,cha_enable' }),
  adt7410: hwmon('adt7410', range(0x48, 0x4b), THERMOMETER),
  aht10: hwmon('aht10', [0x38], HYGROMETER),
  aht20: hwmon('aht10', [0x38], HYGROMETER),
  bh1750: iio('bh1750', [0x23, 0x5c], LIGHT),
  bme280: iio('bmp280', [0x76, 0x77], { ...BAROMETER, ...IIO_HYGROMETER }),
  bme680: iio('bme680', [0x76, 0x77], {
    in_temp: TEMPERATURE,
    // The driver reports hPa in kernels from before mid-2024, and kPa since.
    in_pressure: ['pressure', 'kPa or hPa'],
    in_humidityrelative: ['humidity', '%'],
    in_resistance: ['gas_resistance', 'Ω'],
  }),
  bmp085: iio('bmp280', [0x77], BAROMETER),
  bmp180: iio('bmp280', [0x77], BAROMETER),
  bmp280: iio('bmp280', [0x76, 0x77], BAROMETER),
  bmp380: iio('bmp280', [0x76, 0x77], BAROMETER),
  dht11: iio('dht11', [], IIO_HYGROMETER, { overlay: 'dht11', retryMs: 2_000 }),
  dht22: iio('dht11', [], IIO_HYGROMETER, { overlay: 'dht11', retryMs: 2_000 }),
  ds1621: hwmon('ds1621', range(0x48, 0x4f), THERMOMETER),
  ds18b20: {
    ...modelIn('w1')('w1_therm', [], { w1_slave: TEMPERATURE }),
    overlay: 'w1-gpio',
    note: 'Probes may share a pin. A failed conversion (power-on 85 °C, 127.9 °C, an all-zero scratchpad) is unavailable.',
  },
  hdc100x: iio('hdc100x', range(0x40, 0x43), IIO_HYGROMETER),
  hts221: iio(
    'hts221',
    [0x5f],
    { in_temp: ['temperature', '°C'], in_humidityrelative: ['humidity', '%'] },
    { interruptGpio: 4, note: 'The overlay also uses GPIO 4, for the interrupt line.' },
  ),
  htu21: iio('htu21', [0x40], IIO_HYGROMETER),
  htu31: hwmon('htu31', [0x40, 0x41], HYGROMETER),
  ina219: hwmon('ina2xx', range(0x40, 0x4f), POWER_MONITOR, {
    overlay: null,
    aliases: ['ina220', 'ina226', 'ina230', 'ina231', 'ina260'],
    note: 'Add `dtparam=i2c_arm=on` to config.txt, bind it on the Pi at every boot with `echo ina219 0x40 >/sys/bus/i2c/devices/i2c-1/new_device`, and write the shunt in µΩ to its hwmon attribute `shunt_resistor`.',
  }),
  ina238: {
    ...hwmon('ina238', range(0x40, 0x4f), { ...POWER_MONITOR, temp1: ['board_temperature', 'm°C'] }),
    aliases: ['ina237'],
    note: '`current` and `power` assume a 1 mΩ shunt. For another, use `--overlay` with the parameters `shunt_resistor` and `gain` of `i2c-sensor,ina238`.',
  },
  jc42: hwmon('jc42', range(0x18, 0x1f), THERMOMETER),
  lm75: hwmon('lm75', [0x4f, ...range(0x48, 0x4e)], THERMOMETER),
  max17040: modelIn('power_supply')('max17040_battery', [0x36], BATTERY),
  ms5637: iio('ms5637', [0x76], BAROMETER),
  ms5803: iio('ms5637', [0x76, 0x77], BAROMETER, { note: TWO_BAR_ONLY }),
  ms5805: iio('ms5637', [0x76], BAROMETER),
  ms5837: iio('ms5637', [0x76], BAROMETER, { note: TWO_BAR_ONLY }),
  ms8607: iio('ms5637', [0x76], BAROMETER, {
    aliases: ['ms8607-temppressure'],
    note: 'The overlay does not bind the humidity sensor at 0x40.',
  }),
  scd4x: {
    ...iio('scd4x', [0x62], { in_concentration_co2: ['co2', '% by volume'], ...IIO_HYGROMETER }),
    aliases: ['scd40', 'scd41'],
    isSlow: true,
    note: 'A reading takes up to 15 s, 5 s for each channel.',
  },
  sgp30: {
    ...iio('sgp30', [0x58], { in_concentration_co2: ['co2', '10⁶ ppm'], in_concentration_voc: ['tvoc', '10⁹ ppb'] }),
    aliases: ['sgpc3'],
    note: '`co2` is an estimate from other gases (CO₂ equivalent).',
  },
  sht20: hwmon('sht21', [0x40], HYGROMETER, { aliases: ['sht21', 'sht25'] }),
  sht3x: hwmon('sht3x', [0x44, 0x45], HYGROMETER),
  sht4x: hwmon('sht4x', range(0x44, 0x46), HYGROMETER),
  shtc3: hwmon('shtc1', [0x70], HYGROMETER, { aliases: ['shtc1'] }),
  si7020: iio('si7020', [0x40], IIO_HYGROMETER),
  sps30: iio('sps30', [0x69], PARTICULATES, { isSlow: true }),
  tmp102: hwmon('tmp102', range(0x48, 0x4b), THERMOMETER),
  tsl4531: iio('tsl4531', [0x29], LIGHT),
  veml6070: iio('veml6070', [0x38], UV),
  veml6075: iio('veml6075', [0x10], UV),
};

/** The default pin of the device tree overlays `dht11` and `w1-gpio`. */
export const DEFAULT_GPIO = 4;

/** The text after `dtoverlay=`; undefined if the model is unknown or has no overlay. */
export function overlayOf(name: string): string | undefined {
  const overlay = Object.hasOwn(SENSOR_MODELS, name) ? SENSOR_MODELS[name]?.overlay : null;
  return overlay === null ? undefined : (overlay ?? `i2c-sensor,${name}`);
}

/** The model with this sysfs `name`. hdc100x and si7020 use their bus address as the name, so they are not found; both follow the kernel's IIO ABI. */
export function findModel(subsystem: SensorModel['subsystem'], sysfsName: string): SensorModel | undefined {
  const name = sysfsName.replace(/@.*/, '');
  return Object.entries(SENSOR_MODELS).find(
    ([key, model]) => model.subsystem === subsystem && (key === name || model.aliases?.includes(name)),
  )?.[1];
}
